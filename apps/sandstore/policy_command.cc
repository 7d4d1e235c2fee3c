// sandstore policy: what a policy document allows, before anybody depends on it.
#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>
#include <ctime>

#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/policy/decision.h"
#include "services/policy/policy.h"
#include "services/policy/vocabulary.h"

DEFINE_string(policy_action, "", "action to evaluate, such as s3:GetObject; empty: only validate the document");
DEFINE_string(policy_resource, "*", "resource of the request, such as arn:aws:s3:::photos/a.jpg");
DEFINE_string(policy_principal, "", "user name or ARN of the caller; empty: anonymous");
DEFINE_string(policy_context, "", "condition keys of the request: aws:SourceIp=10.0.0.7,s3:prefix=home/,...");

namespace sandstore {

namespace {

constexpr int kAllowed = 0;
constexpr int kDenied = 1;
constexpr int kBadInput = 2;

const CommandSpec& check_spec() {
    static const CommandSpec kSpec = {
        .name = "policy check",
        .summary = "Validate a policy document and evaluate a request against it.",
        .usage =
            "sandstore policy check FILE [--action=ACTION --resource=ARN --principal=USER --context=KEY=VALUE,...]",
        .groups = {{"Request",
                    {"action=policy_action", "resource=policy_resource", "principal=policy_principal",
                     "context=policy_context"}},
                   {"Output", {"json"}}},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes =
            "FILE may be - for standard input. No cluster is needed. Without --action, the document is only "
            "validated.\n"
            "Exit status: 0 allowed or valid; 1 denied; 2 invalid document or usage error.",
    };
    return kSpec;
}

// "KEY=VALUE,..."; false when a part is none. A key may stand several times.
bool add_context(std::string_view text, RequestContext* context) {
    while (!text.empty()) {
        const size_t end = std::min(text.find(','), text.size());
        const size_t equals = text.substr(0, end).find('=');
        if (equals == 0 || equals == std::string_view::npos) return false;
        context->add(text.substr(0, equals), std::string(text.substr(equals + 1, end - equals - 1)));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return true;
}

// Every real request has these keys.
void add_current_time(RequestContext* context) {
    const std::time_t now = std::time(nullptr);
    std::tm parts{};
    char text[32];
    const size_t length = std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&now, &parts));
    context->add("aws:CurrentTime", std::string(text, length));
    context->add("aws:EpochTime", str_cat(now));
}

int tell(const Json::Value& json, const std::string& line, int status) {
    if (FLAGS_json) {
        std::printf("%s\n", json_line(json).c_str());
    } else {
        std::fprintf(status == kBadInput ? stderr : stdout, "%s\n", line.c_str());
    }
    return status;
}

int tell_decision(const Decision& decision) {
    Json::Value json;
    json["valid"] = true;
    json["allowed"] = decision.is_allowed();
    json["why"] = decision.why();
    if (decision.statement != nullptr) {
        json["statement"] = static_cast<Json::UInt64>(decision.statement->number);
        json["sid"] = decision.statement->sid;
    }
    return tell(json, decision.why(), decision.is_allowed() ? kAllowed : kDenied);
}

int policy_check(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, check_spec());
    if (parsed.exit_code) return finish(parsed);
    const std::string& path = parsed.positionals[0];
    std::string error;
    const std::optional<std::string> text = read_text_file(path, kPolicyBytesMax, &error);
    if (!text) return usage_error(check_spec(), str_cat("cannot read ", path, ": ", error));
    Json::Value json;
    const std::optional<Policy> policy = parse_policy(*text, PolicyKind::kEither, &error);
    if (policy) error = problem_with_vocabulary(*policy);
    // A stored policy may have such a statement and still works, so requests can be evaluated against it.
    const bool is_valid = policy && (error.empty() || !FLAGS_policy_action.empty());
    if (is_valid && !error.empty()) std::fprintf(stderr, "sandstore policy check: warning: %s\n", error.c_str());
    json["valid"] = is_valid;
    if (!is_valid) {
        json["error"] = error;
        return tell(json, str_cat("sandstore policy check: ", path, ": ", error), kBadInput);
    }
    if (FLAGS_policy_action.empty()) {
        json["statements"] = static_cast<Json::UInt64>(policy->statements.size());
        return tell(json, str_cat("valid document; statements: ", policy->statements.size()), kAllowed);
    }
    const bool is_name = !FLAGS_policy_principal.empty() && !FLAGS_policy_principal.starts_with("arn:");
    AccessRequest request = access_request(str_cat(is_name ? "arn:aws:iam:::user/" : "", FLAGS_policy_principal),
                                           FLAGS_policy_action, FLAGS_policy_resource);
    RequestContext given;
    if (!add_context(FLAGS_policy_context, &given)) {
        return usage_error(check_spec(), "bad --context: expected KEY=VALUE,... like aws:SourceIp=10.0.0.7");
    }
    add_current_time(&request.context);
    request.context.replace_with(given);
    const Policy* const policies[] = {&*policy};
    return tell_decision(decide(request, policies));
}

}  // namespace

int policy_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"policy", "manage and check access policies.", "[flags]",
                                       "Run `sandstore policy COMMAND --help` for details."};
    std::vector<Command> commands = tls_module().policy_commands;
    commands.push_back({"check", policy_check, "validate a document and evaluate a request against it",
                        "check FILE [--action=ACTION]"});
    return run_subcommand(kFamily, commands, argc, argv);
}

}  // namespace sandstore
