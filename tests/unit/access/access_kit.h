// Short ways to write policies and requests down.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "runtime/text.h"
#include "services/policy/decision.h"

namespace sandstore {

inline constexpr std::string_view kAda = "arn:aws:iam:::user/ada";

// "aws:username=ada; aws:TagKeys=a; aws:TagKeys=b"
inline void add_context(std::string_view text, RequestContext* context) {
    while (!text.empty()) {
        const size_t end = std::min(text.find("; "), text.size());
        const std::string_view pair = text.substr(0, end);
        context->add(pair.substr(0, pair.find('=')), std::string(pair.substr(pair.find('=') + 1)));
        text.remove_prefix(std::min(end + 2, text.size()));
    }
}

inline Policy policy_of(std::string_view document, PolicyKind kind = PolicyKind::kEither) {
    std::string error;
    std::optional<Policy> policy = parse_policy(document, kind, &error);
    EXPECT_TRUE(policy) << error << "\n" << document;
    return policy.value_or(Policy());
}

// A document with these statements.
inline std::string document_of(std::string_view statements, std::string_view version = "2012-10-17") {
    return str_cat(R"({"Version": ")", version, R"(", "Statement": [)", statements, "]}");
}

// Whether a statement with these elements applies to the request.
inline bool applies(std::string_view elements, std::string_view action, std::string_view resource,
                    std::string_view context = "", std::string_view version = "2012-10-17") {
    const Policy policy = policy_of(document_of(str_cat(R"({"Effect": "Allow", )", elements, "}"), version));
    AccessRequest request = {"", std::string(action), std::string(resource), {}};
    add_context(context, &request.context);
    const Policy* const policies[] = {&policy};
    return decide(request, policies).is_allowed();
}

}  // namespace sandstore
