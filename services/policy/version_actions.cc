#include "services/policy/version_actions.h"

#include <algorithm>

#include "runtime/check.h"

namespace sandstore {
namespace {

struct VersionAction {
    std::string_view plain;
    std::string_view on_version;
    bool only_reads;
};

constexpr VersionAction kVersionActions[] = {
    {"s3:GetObject", "s3:GetObjectVersion", true},
    {"s3:GetObjectTagging", "s3:GetObjectVersionTagging", true},
    {"s3:ListBucket", "s3:ListBucketVersions", true},
    {"s3:DeleteObject", "s3:DeleteObjectVersion", false},
    {"s3:PutObjectTagging", "s3:PutObjectVersionTagging", false},
    {"s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging", false},
};

}  // namespace

Policy with_version_actions(Policy policy) {
    for (PolicyStatement& statement : policy.statements) {
        PatternList& list = statement.actions;
        const auto names = [&list](std::string_view action) {
            return std::ranges::any_of(list.patterns, [action](const auto& each) { return each.matches(action, {}); });
        };
        const bool list_grants = statement.denies == list.negated;  // The NotAction of a Deny grants too.
        for (const VersionAction& action : kVersionActions) {
            if ((list_grants && !action.only_reads) || !names(action.plain) || names(action.on_version)) continue;
            std::string error;
            std::optional<TextPattern> pattern = TextPattern::parse(action.on_version, {true, false, true}, &error);
            SANDSTORE_CHECK(pattern.has_value(), error);
            list.patterns.push_back(std::move(*pattern));
            list.texts.emplace_back(action.on_version);
        }
    }
    return policy;
}

}  // namespace sandstore
