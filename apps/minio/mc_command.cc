// The commands of MinIO's client that health checks and start scripts run inside the server's container.
#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <system_error>
#include <thread>

#include "apps/common/files.h"
#include "apps/minio/anonymous_policy.h"
#include "apps/minio/mc_event.h"
#include "apps/minio/mc_setup.h"
#include "apps/minio/minio_commands.h"
#include "apps/s3/endpoint.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr auto kMcReadyPatience = std::chrono::minutes(1);
constexpr auto kMcReadyPause = std::chrono::milliseconds(250);
constexpr uint64_t kMcRequestTimeoutMs = 5'000;
constexpr size_t kMcAliasBytesMax = 16 << 10;

std::string alias_directory() {
    return plain_variable(process_environment(), "HOME") + "/.sandstore-mc";
}

std::string alias_file(std::string_view alias) {
    if (alias.empty() || alias.find_first_of("./") != std::string_view::npos)
        throw std::invalid_argument(str_cat("invalid alias \"", alias, "\""));
    return str_cat(alias_directory(), "/", alias);
}

// An alias is stored as in the variable MC_HOST_<alias>: SCHEME://[KEY:SECRET@]HOST:PORT.
s3::Endpoint::Options options_of_alias(std::string_view alias) {
    std::string error;
    std::string text = plain_variable(process_environment(), str_cat("MC_HOST_", alias));
    if (text.empty()) text = read_input_bytes(alias_file(alias), kMcAliasBytesMax, &error).value_or("");
    if (text.empty() && alias == "local") text = "http://localhost:9000";
    if (text.empty()) throw std::runtime_error(str_cat("unknown alias \"", alias, "\"; define it with `mc alias set`"));
    std::string_view rest = text;
    const std::string_view scheme = s3::take_until(&rest, "://");
    const size_t host_at = rest.rfind('@') + 1;
    std::string_view secret = rest.substr(0, std::max<size_t>(host_at, 1) - 1);
    const std::string key(s3::take_until(&secret, ":"));
    return {str_cat(scheme, "://", s3::trimmed(rest.substr(host_at), "/")),
            {key, std::string(secret), "us-east-1"},
            "",
            "",
            nullptr,
            true};
}

void mc_ready(std::string_view alias, bool only_reads) {
    const std::string url = options_of_alias(s3::trimmed(alias, "/")).url;
    const std::string check = str_cat(url, "/minio/health/cluster", only_reads ? "/read" : "");
    const auto deadline = std::chrono::steady_clock::now() + kMcReadyPatience;
    while (true) {
        // A proxy may redirect to its login page, whose 200 says nothing about the cluster.
        const ServiceResponse answer = ServiceClient().send({.url = check,
                                                             .timeout_ms = kMcRequestTimeoutMs,
                                                             .is_direct = true,
                                                             .skips_verification = s3::Endpoint::skips_verification,
                                                             .is_verbatim = true});
        if (answer.code == 200) break;
        if (std::chrono::steady_clock::now() >= deadline) {
            throw std::runtime_error(str_cat(
                url, " is not ready: ", answer.code == 0 ? answer.error : str_cat("HTTP status ", answer.code)));
        }
        std::this_thread::sleep_for(kMcReadyPause);
    }
    std::puts(str_cat("The cluster '", alias, "' is ready").c_str());
}

// Scripts repeat this command until the server accepts the key.
void mc_set_alias(const std::string& alias, const std::string& url, const std::string& key, const std::string& secret) {
    const std::string path = alias_file(alias);
    try {
        s3::Endpoint({url, {key, secret, "us-east-1"}, "", "", nullptr, true}).call("", "", {});
    } catch (const s3::Refused& refused) {
        if (refused.name != "AccessDenied") throw;  // The key may not list buckets.
    }
    std::error_code error = create_private_directory(alias_directory());
    const std::string text = std::string(url).insert(url.find("//") + 2, str_cat(key, ":", secret, "@"));
    if (!error) error.assign(write_file_durably(path, text), std::generic_category());
    if (error) throw std::system_error(error, "cannot write " + path);
    std::puts(str_cat("Added `", alias, "` successfully.").c_str());
}

// The bucket that ALIAS/BUCKET names.
class McBucket {
 public:
    explicit McBucket(const std::string& target) {
        std::string_view rest = s3::trimmed(target, "/");
        options_ = options_of_alias(s3::take_until(&rest, "/"));
        if (rest.empty() || rest.find('/') != std::string_view::npos)
            throw std::invalid_argument(str_cat("expected ALIAS/BUCKET, not ", target));
        name_ = rest;
    }

    const std::string& name() const { return name_; }

    s3::Reply call(const s3::Ask& ask) { return s3::Endpoint(options_).call(name_, "", ask); }

 private:
    s3::Endpoint::Options options_;
    std::string name_;
};

void mc_set_versioning(const std::string& target, bool is_enabled) {
    const std::string body =
        s3::XmlWriter("VersioningConfiguration").add("Status", is_enabled ? "Enabled" : "Suspended").finish();
    McBucket(target).call({"PUT", {{"versioning", ""}}, {}, body});
    std::puts(str_cat(target, " versioning is ", is_enabled ? "enabled" : "suspended").c_str());
}

void mc_make_buckets(std::vector<std::string> words, bool may_exist) {
    const bool has_lock = std::erase(words, "--with-lock") + std::erase(words, "-l") > 0;
    const bool has_versions = std::erase(words, "--with-versioning") > 0;
    const std::string region = take_mc_option(&words, "--region");
    if (words.empty() || std::ranges::any_of(words, [](const std::string& word) { return word.starts_with('-'); }))
        throw std::invalid_argument(
            "expected `mb ALIAS/BUCKET...` with only these flags: --ignore-existing, --with-lock, --with-versioning, "
            "--region");
    const std::string where = s3::XmlWriter("CreateBucketConfiguration").add("LocationConstraint", region).finish();
    s3::Ask ask{"PUT", {}, {}, region.empty() ? std::string_view() : where};
    if (has_lock) ask.headers["x-amz-bucket-object-lock-enabled"] = "true";
    for (const std::string& target : words) {
        try {
            McBucket(target).call(ask);
        } catch (const s3::Refused& refused) {
            if (!may_exist || refused.name != "BucketAlreadyOwnedByYou") throw;
            if (has_lock) McBucket(target).call({"GET", {{"object-lock", ""}}});  // Fails if the bucket has none.
        }
        std::puts(str_cat("Bucket created successfully `", target, "`.").c_str());
        if (has_versions) mc_set_versioning(target, true);
    }
}

void mc_set_anonymous(const std::string& permission, const std::string& target) {
    const size_t slash = target.find('/', target.find('/') + 1);
    McBucket bucket(target.substr(0, slash));
    std::string prefix = slash == std::string::npos ? "" : target.substr(slash + 1);
    if (prefix.ends_with('*')) prefix.pop_back();
    std::string stored;
    try {
        stored = bucket.call({"GET", {{"policy", ""}}}).body;
    } catch (const s3::Refused& refused) {
        if (refused.name != "NoSuchBucketPolicy") throw;
    }
    std::optional<AnonymousPermissions> permissions = anonymous_permissions_in(stored, bucket.name());
    if (!permissions)
        throw std::runtime_error(target + " has another policy, which would be lost; edit it in the web console");
    (*permissions)[prefix] = permission;
    const std::string wanted = anonymous_policy(*permissions, bucket.name());
    bucket.call({wanted.empty() ? "DELETE" : "PUT", {{"policy", ""}}, {}, wanted});
    std::puts(str_cat("Access permission for `", target, "` is set to `", permission, "`").c_str());
    for (const auto& [other, granted] : *permissions) {
        if (granted != permission && (other.starts_with(prefix) || prefix.starts_with(other)))
            std::fprintf(stderr, "mc: warning: %s/%s* keeps `%s`\n", bucket.name().c_str(), one_line(other).c_str(),
                         granted.c_str());
    }
}

// Scripts use this to see whether a bucket exists, so it prints only names.
void mc_list(const std::string& target) {
    if (const std::string_view alias = s3::trimmed(target, "/"); alias.find('/') == std::string_view::npos) {
        const s3::Element all = s3::Endpoint(options_of_alias(alias)).call("", "", {}).xml("ListAllMyBucketsResult");
        for (const s3::Element& each : all["Buckets"].children) std::puts((each["Name"].text + "/").c_str());
        return;
    }
    McBucket bucket(target);
    for (s3::Ask ask{"GET", {{"list-type", "2"}, {"delimiter", "/"}}};;) {
        const s3::Element page = bucket.call(ask).xml("ListBucketResult");
        for (const s3::Element* each : page.all("Contents")) std::puts(one_line((*each)["Key"].text).c_str());
        for (const s3::Element* each : page.all("CommonPrefixes")) std::puts(one_line((*each)["Prefix"].text).c_str());
        if (!page["NextContinuationToken"]) return;
        ask.query["continuation-token"] = page["NextContinuationToken"].text;
    }
}

void run_mc(std::vector<std::string> words) {
    const auto take_flag = [&words](std::string_view flag) { return std::erase(words, flag) > 0; };
    for (const char* flag : {"--quiet", "-q", "--no-color"}) take_flag(flag);
    s3::Endpoint::skips_verification = take_flag("--insecure");
    // The server accepts both signature versions.
    if (const auto api = std::ranges::find(words, "--api"); words.end() - api >= 2) words.erase(api, api + 2);
    std::erase_if(words, [](const std::string& word) { return word.starts_with("--api="); });
    const bool may_exist = take_flag("--ignore-existing") + take_flag("-p") > 0;
    const bool only_reads = take_flag("--cluster-read");
    const auto is = [&words](std::initializer_list<std::string_view> command) {
        return words.size() > command.size() && std::equal(command.begin(), command.end(), words.begin());
    };
    const auto open = [](const std::string& target) { return std::bind_front(&McBucket::call, McBucket(target)); };
    if (is({"config", "host", "add"})) words.erase(words.begin());  // The earlier name of `alias set`.
    if (is({"ready"}) && words.size() == 2) return mc_ready(words[1], only_reads);
    if ((is({"alias", "set"}) || is({"host", "add"})) && words.size() == 6)
        return mc_set_alias(words[2], words[3], words[4], words[5]);
    if (is({"admin"})) return mc_admin({words.begin() + 1, words.end()}, options_of_alias);
    if (is({"cp"})) return mc_copy({words.begin() + 1, words.end()}, options_of_alias);
    if (is({"rm"})) return mc_remove({words.begin() + 1, words.end()}, options_of_alias);
    if ((is({"version", "enable"}) || is({"version", "suspend"})) && words.size() == 3)
        return mc_set_versioning(words[2], words[1] == "enable");
    if (is({"mirror"})) return mc_mirror({words.begin() + 1, words.end()}, options_of_alias);
    if (is({"stat"})) return mc_stat({words.begin() + 1, words.end()}, options_of_alias);
    if (is({"event"})) return mc_event(words, may_exist, open);
    if (is({"ilm", "rule"})) words.erase(words.begin() + 1);  // Earlier releases of mc have no such word.
    if (is({"ilm", "add"})) return mc_add_lifecycle_rule({words.begin() + 2, words.end()}, open);
    if (is({"ls"}) && words.size() == 2) return mc_list(words[1]);
    if ((is({"anonymous", "set"}) || is({"policy", "set"})) && words.size() == 4)
        return mc_set_anonymous(words[2], words[3]);
    if (is({"mb"})) return mc_make_buckets({words.begin() + 1, words.end()}, may_exist);
    throw std::invalid_argument(
        "this command is not supported. Sandstore's mc has only `ready ALIAS`, `alias set ALIAS URL KEY SECRET`, "
        "`admin`, `cp`, `rm`, `mirror`, `stat`, `event`, `ilm rule add`, `version enable|suspend ALIAS/BUCKET`, "
        "`ls ALIAS[/BUCKET]`, `anonymous set PERMISSION ALIAS/BUCKET[/PREFIX]` and "
        "`mb ALIAS/BUCKET`; use MinIO's own mc, or `sandstore s3`");
}

}  // namespace

std::string take_mc_option(std::vector<std::string>* words, const std::string& name, std::string value) {
    for (auto at = words->begin(); at != words->end(); ++at) {
        const bool is_joined = at->starts_with(name + "=");
        if (!is_joined && (*at != name || at + 1 == words->end())) continue;
        value = is_joined ? at->substr(name.size() + 1) : at[1];
        words->erase(at, at + (is_joined ? 1 : 2));
        break;
    }
    return value;
}

int mc_command(int argc, char** argv) {
    std::signal(SIGPIPE, SIG_IGN);
    try {
        run_mc({argv + 1, argv + argc});
        return 0;
    } catch (const std::exception& error) {
        std::fprintf(stderr, "mc: %s\n", one_line(error.what()).c_str());
        return 1;
    }
}

}  // namespace sandstore
