// sandstore user|group|key|policy|limit|provider add|set|list|show|remove. They are one command six times over: what
// differs is defined in services/access/records.h, and a record's field is the flag of the same name.
#include "apps/access/access_commands.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>
#include <stdexcept>

#include "apps/access/minio_import.h"
#include "apps/common/client_flags.h"
#include "apps/common/key_flags.h"
#include "apps/common/subcommands.h"
#include "apps/common/volatile_storage.h"
#include "apps/operator/access_call.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/access/records.h"
#include "services/policy/policy.h"

DEFINE_string(record_role, "", "cluster administration role: admin, operator, reader or none");
DEFINE_string(record_uid, "", "POSIX user ID for file ownership; empty: a unique one");
DEFINE_string(record_gid, "", "POSIX group ID for files; empty for a user: same as the user ID");
DEFINE_string(record_groups, "", "groups whose permissions the user inherits, comma separated");
DEFINE_string(record_policies, "", "names of attached policies, comma separated");
DEFINE_string(record_exports, "", "directories that may be accessed: /users/ada:rw,/pub:ro,/drop:rw:squash");
DEFINE_bool(record_root_squash, false, "never grant the permissions of uid 0 (root squash)");
DEFINE_bool(record_trusted_host, false,
            "let a mount with this identity act on behalf of the local users of its machine");
DEFINE_bool(record_ignore_acls, false, "ignore the S3 ACLs that the user sends, and grant the user nothing by an ACL");
DEFINE_bool(record_owns_nobody, false,
            "also own the files of nobody (65534), which users without a uid created up to release 0.5");
DEFINE_bool(record_check, true, "fetch the discovery document and keys of a new issuer, and refuse one that is wrong");
DEFINE_bool(record_disabled, false, "disable the user, access key or provider, so that its requests are denied");
DEFINE_string(record_requests, "", "rate limit in requests per second, on each node; 0: no limit");
DEFINE_string(record_bytes, "", "rate limit in bytes per second, on each node, such as 10MiB; 0: no limit");
DEFINE_string(record_in_flight, "", "maximum number of concurrent requests on each node; 0: no limit");
DEFINE_bool(force_user_removal, false, "remove the users; without this flag the command is a dry run");
DEFINE_bool(import_dry_run, false, "only show what would be imported and skipped");
DEFINE_string(
    import_root_user, "",
    "MinIO's MINIO_ROOT_USER, whose access keys go to a user minio-root with all S3 permissions; empty: skip them");
DEFINE_string(record_id, "", "access key ID, instead of a random one");
DEFINE_string(record_secret, "", "the key's secret, or the provider's client secret; prefer --secret-file");
DEFINE_string(record_secret_file, "", "file that contains the value of --secret");
DEFINE_string(record_expires, "", "time at which the key stops working, such as 2030-01-31T12:00:00Z; empty: never");
DEFINE_string(record_policy, "",
              "file with an inline policy, which restricts the key to part of its user's permissions");
DEFINE_string(record_issuer, "", "the iss claim of the provider's tokens, usually its URL");
DEFINE_string(record_audiences, "", "accepted values of the aud claim besides --client-id, comma separated");
DEFINE_string(record_rules, "",
              "who gets access, comma separated: 'groups=/eng => group:engineers,sub=12 => user:ada'");
DEFINE_string(record_client_id, "", "OAuth client ID for the web console's login; empty: no such login");
DEFINE_string(record_display_name, "", "name on the web console's login button; empty: NAME");
DEFINE_string(record_scopes, "", "scopes that a login requests besides openid, comma separated; empty: profile,email");
DEFINE_string(record_redirect_url, "", "the web console's URL followed by /oauth_callback; empty: as in the browser");
DEFINE_string(record_lifetime, "",
              "longest life of STS keys and console sessions, up to 12h; empty: keys expire with their token, and "
              "sessions after 12h");
DEFINE_string(record_discovery_url, "",
              "URL of the discovery document; empty: ISSUER/.well-known/openid-configuration");
DEFINE_string(record_jwks_url, "", "URL of the signing keys; empty: from the discovery document");
DEFINE_string(record_jwks, "", "file with fixed signing keys (JWKS), for a provider that the nodes cannot reach");
DEFINE_string(record_ca, "", "PEM file with the only CAs to trust for the provider; empty: the system's");
DEFINE_string(record_token_file, "",
              "path on the nodes of a bearer token for fetching the keys, as Kubernetes requires");
DEFINE_bool(record_allow_http, false, "accept a provider without TLS, whose keys anyone on the network can forge");

namespace sandstore {

namespace {

using Type = RecordField::Type;

enum Verb { kAdd, kSet, kList, kShow, kRemove };
constexpr struct {
    const char* name;
    const char* method;
    const char* summary;
} kVerbs[] = {{"add", "POST", "Create a "},
              {"set", "PATCH", "Change the given fields of a "},
              {"list", "GET", "List every "},
              {"show", "GET", "Show a "},
              {"remove", "DELETE", "Remove a "}};

enum Collection { kUsers, kGroups, kKeys, kPolicies, kLimits, kProviders };
constexpr std::string_view kCollections[] = {"users", "groups", "keys", "policies", "limits", "providers"};

// The lines in the list of subcommands, by Collection and Verb.
constexpr std::string_view kRecordSummaries[][5] = {
    {"create a user", "change a user's role, IDs or permissions", "list all users", "show a user",
     "remove a user and their access keys"},
    {"create a group of users", "change a group's role, ID or permissions", "list all groups", "show a group",
     "remove a group"},
    {"create a key and show its secret once", "disable, restrict or change an access key", "list all access keys",
     "show an access key without its secret", "remove an access key"},
    {"create a policy from a JSON file", "replace a policy's document", "list all policies",
     "print a policy's document", "remove a policy"},
    {"create a rate limit", "change a rate limit", "list all rate limits", "show a rate limit", "remove a rate limit"},
    {"trust an OpenID Connect provider", "change a provider's settings or rules", "list all providers",
     "show a provider without its secret", "remove a provider, and end its keys and sessions"}};

constexpr std::string_view kNotes =
    "A change is in effect on every node when the command returns. See docs/operations/authentication.md.";
constexpr std::string_view kProviderNotes =
    "A token that matches no rule gets no access. See docs/operations/single-sign-on.md.";
constexpr std::string_view kLimitNotes =
    "NAME is user:ada, source:10.0.0.7, api:fs, api:kv, api:s3, api:search, api:cluster or api:iam. `user` and\n"
    "`source` alone set the default for each user or address without its own limit. Root is exempt from rate\n"
    "limits.";

Json::Value call(const std::string& method, const std::string& path, const Json::Value& body = {}) {
    const ClientOptions options = client_options_from_flags();
    return access_call(options.servers, options.timeout_us, method, path, body);
}

bool is_flag(const RecordField& field) {
    return field.type != Type::kUser && field.type != Type::kDocument && field.type != Type::kClaim;
}

Json::Value document_in(const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_text_file(path, kPolicyBytesMax, &error);
    if (!text) error = str_cat("cannot read the file: ", error);
    const bool is_good = text && parse_policy(*text, PolicyKind::kIdentity, &error);
    if (!is_good) throw std::runtime_error(str_cat(path, ": ", error));
    return parse_json(*text, &error).value();
}

Json::Value content_of_file(Type type, const std::string& path) {
    if (type == Type::kBoundary) return document_in(path);
    std::string error;
    const std::optional<std::string> text =
        type == Type::kCertificates ? read_pem_file(path, &error) : read_text_file(path, kJsonBytesMax, &error);
    if (text && type == Type::kCertificates) return *text;
    if (const std::optional<Json::Value> json = text ? parse_json(*text, &error) : std::nullopt) return *json;
    throw std::runtime_error(str_cat("cannot read ", path, ": ", error));
}

bool is_from_file(Type type) {
    return type == Type::kBoundary || type == Type::kCertificates || type == Type::kKeySet;
}

// A rule's value may have commas, as an LDAP name does, but its target has none.
Json::Value rules_in(std::string_view text) {
    Json::Value rules(Json::arrayValue);
    while (!trim_blanks(text).empty()) {
        const std::string_view rule = text.substr(0, text.find(',', text.find("=>")));
        rules.append(std::string(trim_blanks(rule)));
        text.remove_prefix(std::min(rule.size() + 1, text.size()));
    }
    return rules;
}

// Null takes the field away. What is no number stays text, for problem_with_record() to say so.
Json::Value value_of_flag(const RecordField& field) {
    std::string text;
    gflags::GetCommandLineOption(str_cat("record_", field.name).c_str(), &text);
    if (text.empty()) return {};
    if (field.type == Type::kSwitch) return text == "true";
    if (is_from_file(field.type)) return content_of_file(field.type, text);
    if (field.type == Type::kRules) return rules_in(text);
    if (field.type == Type::kNames || field.type == Type::kExports || field.type == Type::kTexts) {
        Json::Value list;
        for (const std::string& part : split_servers(text)) list.append(part);
        return list;
    }
    if (field.type == Type::kLifetime) {
        if (const std::optional<uint64_t> lifetime_us = parse_duration_us(text)) return *lifetime_us / 1'000'000;
        throw std::runtime_error(
            str_cat("bad value \"", one_line(text), "\" for --lifetime: expected a duration such as 8h"));
    }
    if (field.type != Type::kId && field.type != Type::kAmount) return text;
    const std::optional<uint64_t> number = parse_size(text);
    if (!number && std::string_view(field.name) == "bytes") {
        throw std::runtime_error(str_cat("bad value \"", one_line(text),
                                         "\" for --bytes: expected a size such as 4096 or 10MiB; 0 means unlimited"));
    }
    return number ? Json::Value(Json::UInt64{*number}) : Json::Value(text);
}

Json::Value record_of(const RecordKind& kind, Verb verb, const std::vector<std::string>& words) {
    Json::Value record(Json::objectValue);
    for (const RecordField& field : kind.fields) {
        if (field.type == Type::kUser && verb == kAdd) record[field.name] = words[0];
        if (field.type == Type::kDocument) record[field.name] = document_in(words[1]);
        if (is_flag(field) && flag_source(field.name) == "command line") record[field.name] = value_of_flag(field);
    }
    if (kind.collection != "keys" && kind.collection != "providers") return record;
    if (flag_source("secret") == "command line") record["secret"] = FLAGS_record_secret;
    if (flag_source("secret_file") != "command line") return record;
    if (record.isMember("secret")) throw std::runtime_error("use either --secret or --secret-file");
    record["secret"] = key_in_file(FLAGS_record_secret_file).key;
    return record;
}

std::string cell_of(const Json::Value& value) {
    if (value.isBool()) return value.asBool() ? "yes" : "no";
    if (value.empty()) return "-";
    if (value.isObject()) return one_line(json_line(value));
    if (!value.isArray()) return one_line(value.asString());
    std::string text;
    for (const Json::Value& part : value) str_append(&text, text.empty() ? "" : ",", cell_of(part));
    return text;
}

void print_list(const RecordKind& kind, const Json::Value& records) {
    std::vector<std::string> names = {"name"};
    for (const RecordField& field : kind.fields) {
        const bool is_used = std::any_of(records.begin(), records.end(),
                                         [&](const Json::Value& one) { return one.isMember(field.name); });
        const bool is_in_name = field.type == Type::kClaim && std::string_view(field.name) != "login" &&
                                std::string_view(field.name) != "expires";
        if (is_used && field.type != Type::kDocument && !is_in_name) names.push_back(field.name);
    }
    std::vector<std::vector<std::string>> rows = {names};
    for (std::string& heading : rows[0])
        std::ranges::transform(heading, heading.begin(), [](char c) { return c == '_' ? ' ' : std::toupper(c); });
    for (const Json::Value& record : records) {
        rows.emplace_back();
        for (const std::string& name : names) {
            const bool is_long = record[name].isObject() || (name == "ca" && record.isMember(name));
            rows.back().push_back(is_long ? "yes" : cell_of(record[name]));
        }
    }
    print_table(rows);
}

void print_record(const Json::Value& record) {
    if (FLAGS_json) {
        std::puts(json_line(record).c_str());
    } else if (record.isMember("document")) {
        std::fputs(record["document"].toStyledString().c_str(), stdout);
    } else if (record.isMember("secret")) {
        std::printf("export SANDSTORE_ACCESS_KEY=%s\nexport SANDSTORE_SECRET_KEY=%s\n", record["name"].asCString(),
                    record["secret"].asCString());
        std::fputs("The secret is shown only once; store it now.\n", stderr);
    } else {
        std::printf("%s\n", cell_of(record["name"]).c_str());
        for (const std::string& name : record.getMemberNames()) {
            if (name != "name") std::printf("  %-14s %s\n", name.c_str(), cell_of(record[name]).c_str());
        }
    }
}

std::string_view arguments_of(Collection collection, Verb verb) {
    if (verb == kList) return "";
    if (collection == kKeys) return verb == kAdd ? "USER" : "KEY";
    return collection == kPolicies && verb <= kSet ? "NAME FILE" : "NAME";
}

int run(Collection collection, Verb verb, int argc, char** argv) {
    const RecordKind& kind = *find_record_kind(kCollections[collection]);
    const bool writes = verb == kAdd || verb == kSet;
    const bool is_new_key = collection == kKeys && verb == kAdd;
    std::vector<std::string> flags;
    for (const RecordField& field : kind.fields) {
        if (writes && is_flag(field)) flags.push_back(str_cat(field.name, "=record_", field.name));
    }
    if (writes && (collection == kKeys || collection == kProviders))
        flags.insert(flags.end(), {"secret=record_secret", "secret_file=record_secret_file"});
    if (writes && collection == kProviders) flags.emplace_back("check=record_check");
    if (is_new_key) flags.insert(flags.begin(), "id=record_id");
    const std::string_view arguments = arguments_of(collection, verb);
    const size_t words = arguments.empty() ? 0 : 1 + std::ranges::count(arguments, ' ');
    const std::string name = str_cat(kind.noun, " ", kVerbs[verb].name);
    const std::string summary = str_cat(kVerbs[verb].summary, kind.noun, ".");
    const std::string usage = str_cat("sandstore ", name, " [flags]", words == 0 ? "" : " ", arguments);
    CommandSpec spec = {.name = name,
                        .summary = summary,
                        .usage = usage,
                        .groups = {{"Output", {"json"}}, with_security({"Cluster", {"servers", "timeout"}})},
                        .positionals_min = words,
                        .positionals_max = words,
                        .positionals_name = arguments,
                        .notes = collection == kLimits      ? kLimitNotes
                                 : collection == kProviders ? kProviderNotes
                                                            : kNotes};
    if (!flags.empty()) spec.groups.insert(spec.groups.begin(), {"Fields", {flags.begin(), flags.end()}});
    // A SANDSTORE_UID that is set for a mount must not change a user.
    for (const std::string_view flag : flags) spec.command_line_only.emplace_back(flag.substr(0, flag.find('=')));
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::string path(kind.collection);
    if (is_new_key ? flag_source("id") == "command line" : words > 0) {
        const std::string& named = is_new_key ? FLAGS_record_id : parsed.positionals[0];
        if (const std::string problem = problem_with_name(kind, named); !problem.empty())
            return usage_error(spec, problem);
        str_append(&path, "/", named);
    }
    const Json::Value record = writes ? record_of(kind, verb, parsed.positionals) : Json::Value();
    if (verb == kSet && record.empty()) return usage_error(spec, "nothing to set: --help lists the fields");
    const bool checks = FLAGS_record_check && (record.isMember("issuer") || record.isMember("discovery_url"));
    const ClientOptions cluster = client_options_from_flags();
    const Json::Value answer =
        access_call(cluster.servers, cluster.timeout_us, kVerbs[verb].method, path, record, checks);
    if (FLAGS_json || verb == kShow || is_new_key) {
        print_record(answer);
    } else if (verb == kList) {
        print_list(kind, answer);
    }
    if (is_new_key && answer.isMember("secret")) warn_if_stdout_is_volatile("the secret key");
    return 0;
}

template <Collection kCollection, Verb kVerb>
int run(int argc, char** argv) {
    return run(kCollection, kVerb, argc, argv);
}

template <Collection kOf>
std::vector<Command> commands_for() {
    constexpr bool kKey = kOf == kKeys;
    return {{"add", run<kOf, kAdd>, kRecordSummaries[kOf][kAdd],
             kKey               ? "add USER"
             : kOf == kPolicies ? "add NAME FILE"
                                : "add NAME"},
            {"set", run<kOf, kSet>, kRecordSummaries[kOf][kSet],
             kKey               ? "set KEY"
             : kOf == kPolicies ? "set NAME FILE"
                                : "set NAME"},
            {"list", run<kOf, kList>, kRecordSummaries[kOf][kList], "list"},
            {"show", run<kOf, kShow>, kRecordSummaries[kOf][kShow], kKey ? "show KEY" : "show NAME"},
            {"remove", run<kOf, kRemove>, kRecordSummaries[kOf][kRemove], kKey ? "remove KEY" : "remove NAME"}};
}

int user_import(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "user import",
        .summary = "Import users, groups, policies and access keys from the zip of `mc admin cluster iam export`.",
        .usage = "sandstore user import [flags] FILE",
        .groups = {{"Import", {"dry_run=import_dry_run", "minio_root_user=import_root_user"}},
                   with_security({"Cluster", {"servers", "timeout"}})},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "FILE",
        .notes = "Only root can import. The command changes no existing record, and lists what it skipped.",
        .command_line_only = {"dry_run", "minio_root_user"}};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    import_minio_identities(parsed.positionals[0], call, FLAGS_import_root_user, FLAGS_import_dry_run);
    std::puts("note: except with `sandstore server`, listing the buckets requires s3:ListAllMyBuckets");
    return 0;
}

int user_command(int argc, char** argv) {
    std::vector<Command> commands = commands_for<kUsers>();
    commands.push_back({"import", user_import, "import MinIO's users, groups, policies and keys", "import FILE"});
    return run_subcommand({"user", "manage users and their permissions.", "[flags]", kNotes}, commands, argc, argv);
}

int provider_remove_users(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "provider remove-users",
        .summary = "Remove the users that a provider has enrolled, to free their space.",
        .usage = "sandstore provider remove-users [flags] NAME",
        .groups = {{"Removal", {"force=force_user_removal"}}, with_security({"Cluster", {"servers", "timeout"}})},
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "NAME",
        .notes =
            "Users that an administrator has changed or disabled are kept. The others keep their keys and files,\n"
            "and are enrolled again at their next sign-on. The provider may have been removed.",
        .command_line_only = {"force"}};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string path = str_cat("providers/", parsed.positionals[0], "/users");
    Json::Value left = call("GET", path);
    const Json::UInt found = left["removable"].asUInt();
    Json::UInt removed = 0;
    // Sign-ons may add users all the while, so this ends after as many as there were.
    while (FLAGS_force_user_removal && removed < found && left["removable"].asUInt() > 0) {
        left = call("DELETE", path);
        removed += left["removed"].asUInt();
    }
    std::printf("%s %u users, and %s %u with settings of their own.%s\n",
                FLAGS_force_user_removal ? "Removed" : "Would remove", FLAGS_force_user_removal ? removed : found,
                FLAGS_force_user_removal ? "kept" : "keep", left["kept"].asUInt(),
                FLAGS_force_user_removal || found == 0 ? "" : " Use --force to remove them.");
    return 0;
}

int provider_command(int argc, char** argv) {
    std::vector<Command> commands = commands_for<kProviders>();
    commands.push_back(
        {"remove-users", provider_remove_users, "remove the users that a provider has enrolled", "remove-users NAME"});
    return run_subcommand(
        {"provider", "manage OpenID Connect providers for single sign-on.", "[flags]", kProviderNotes}, commands, argc,
        argv);
}

int group_command(int argc, char** argv) {
    return run_subcommand({"group", "manage groups of users that share permissions.", "[flags]", kNotes},
                          commands_for<kGroups>(), argc, argv);
}

int key_command(int argc, char** argv) {
    std::vector<Command> commands = commands_for<kKeys>();
    commands.push_back(
        {"cluster", key_cluster, "create the cluster key, which enables authentication", "cluster FILE"});
    commands.push_back({"master", key_master, "create a master key, which encrypts disks or backups", "master FILE"});
    return run_subcommand({"key", "manage access keys for authentication.", "[flags]", kNotes}, commands, argc, argv);
}

int limit_command(int argc, char** argv) {
    return run_subcommand({"limit", "manage rate limits for users, source addresses and APIs.", "[flags]", kLimitNotes},
                          commands_for<kLimits>(), argc, argv);
}

int whoami_command(int argc, char** argv) {
    const CommandSpec spec = {.name = "whoami",
                              .summary = "Show the identity that the cluster authenticates you as.",
                              .usage = "sandstore whoami [flags]",
                              .groups = {{"Output", {"json"}}, with_security({"Cluster", {"servers", "timeout"}})}};
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    print_record(call("GET", "whoami"));
    return 0;
}

}  // namespace

std::vector<Command> record_commands() {
    return {{"user", user_command, "manage users: add, set, list, show, remove"},
            {"group", group_command, "manage groups of users that share permissions"},
            {"key", key_command, "manage access keys, the cluster key and master keys"},
            {"limit", limit_command, "manage rate limits for users, source addresses and APIs"},
            {"provider", provider_command, "manage OpenID Connect providers for single sign-on"},
            {"whoami", whoami_command, "show the identity that you are authenticated as"}};
}

std::vector<Command> policy_record_commands() {
    return commands_for<kPolicies>();
}

}  // namespace sandstore
