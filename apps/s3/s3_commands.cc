#include "apps/s3/s3_commands.h"

#include <gflags/gflags.h>
#include <signal.h>

#include <cstdio>
#include <cstring>

#include "apps/common/client_flags.h"
#include "apps/common/exported_key.h"
#include "apps/common/key_flags.h"
#include "apps/common/optional_variables.h"
#include "apps/common/saved_settings.h"
#include "apps/common/subcommands.h"
#include "apps/s3/aws_profile.h"
#include "apps/s3/bucket_rewind.h"
#include "apps/s3/feed_commands.h"
#include "apps/s3/local_service.h"
#include "apps/terminal/units.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"

DECLARE_string(access_key);
DECLARE_string(secret_key);
DECLARE_string(secret_key_file);
DECLARE_bool(recursive);
DEFINE_string(endpoint_url, "",
              "URL of the S3 service; empty: AWS_ENDPOINT_URL, or else, except for backups, the cluster's own");
DEFINE_string(region, "", "region for request signatures; empty: AWS_REGION, AWS_DEFAULT_REGION or us-east-1");
DEFINE_string(ca_bundle, "", "PEM file of trusted CA certificates; empty: AWS_CA_BUNDLE");
DEFINE_bool(no_sign_request, false, "send anonymous, unsigned requests");
DEFINE_bool(s3_force, false,
            "rb: first delete the bucket's objects, but not noncurrent versions or a served directory's files; "
            "rewind: also delete objects whose history may be incomplete");
DEFINE_string(s3_directory, "", "existing directory of the cluster that the bucket serves; empty: an ordinary bucket");
DEFINE_bool(human_readable, false, "print sizes with units");
DEFINE_bool(summarize, false, "print the total number and size of the objects");
DEFINE_bool(s3_unset, false, "delete the setting");
DEFINE_string(expires_in, "3600", "validity of the URL; a number without a unit counts seconds");
DEFINE_string(s3_method, "GET", "HTTP method that the URL allows");

namespace sandstore::s3 {
namespace {

constexpr const char* kFirstRegion = "us-east-1";

const FlagRule kExpiresRule("expires_in", duration_between(1'000'000, uint64_t{kExpiresMaxS} * 1'000'000));
const FlagRule kMethodRule("s3_method", one_of({"GET", "HEAD", "PUT", "DELETE"}));

CommandSpec spec_of(std::string_view name, std::string_view summary, std::string_view usage,
                    std::vector<std::string_view> flags = {}) {
    CommandSpec spec{.name = name,
                     .summary = summary,
                     .usage = usage,
                     .positionals_min = 1,
                     .positionals_max = 1,
                     .positionals_name = "s3://BUCKET"};
    if (!flags.empty()) spec.groups.push_back({"Options", std::move(flags)});
    return spec;
}

void make_directory_bucket(const Place& place) {
    const std::string path = FLAGS_s3_directory.substr(FLAGS_s3_directory.starts_with(':') ? 1 : 0);
    const std::string body = XmlWriter("CreateBucketConfiguration").add("Directory", path).finish();
    place.call({.method = "PUT", .body = body});
}

int make(int argc, char** argv) {
    CommandSpec spec = spec_of("s3 mb", "Create a bucket.", "sandstore s3 mb s3://BUCKET [--directory=/PATH] [flags]",
                               {"directory=s3_directory"});
    spec.command_line_only = {"directory"};
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        const Place place = bucket_place(given[0], endpoint);
        FLAGS_s3_directory.empty() ? make_bucket(place) : make_directory_bucket(place);
        std::printf("make_bucket: %s\n", place.bucket.c_str());
    });
}

// Tries that before any object is deleted, because a bucket may be protected. Returns whether it is gone.
bool remove_if_empty(const Place& place) {
    try {
        place.call({"DELETE"});
        return true;
    } catch (const Refused& refused) {
        if (refused.name == "BucketIsReplicated") throw;
    }
    return false;
}

int remove_bucket(int argc, char** argv) {
    const CommandSpec spec =
        spec_of("s3 rb", "Remove an empty bucket.", "sandstore s3 rb s3://BUCKET [flags]", {"force=s3_force"});
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        const Place place = bucket_place(given[0], endpoint);
        const bool is_removed = FLAGS_s3_force && remove_if_empty(place);
        if (FLAGS_s3_force && !is_removed && !place.serves_directory()) remove_all(place);
        try {
            if (!is_removed) place.call({"DELETE"});
        } catch (const Refused& refused) {
            // Some services keep a bucket that has uploads. These may belong to other clients, so they are aborted
            // only when nothing else keeps the bucket.
            const bool is_not_empty = refused.name == "BucketNotEmpty";
            if (!FLAGS_s3_force || !is_not_empty || place.has_versions()) throw;
            place.abort_all_uploads();
            place.call({"DELETE"});
        }
        std::printf("remove_bucket: %s\n", place.bucket.c_str());
    });
}

void print_buckets(Endpoint& endpoint) {
    const Element all = endpoint.call("", "", {}).xml("ListAllMyBucketsResult");
    for (const Element* bucket : all["Buckets"].all("Bucket")) {
        std::printf("%s %s\n", format_time(parse_xml_time((*bucket)["CreationDate"].text).value_or(0)).c_str(),
                    one_line((*bucket)["Name"].text).c_str());
    }
}

void print_objects(const Place& place) {
    const auto size_text = [](uint64_t bytes) { return FLAGS_human_readable ? format_bytes(bytes) : str_cat(bytes); };
    size_t lines = 0, objects = 0, bytes = 0;
    place.list(FLAGS_recursive, [&](const std::string& key, const Entry& entry) {
        const std::string name = one_line(key.substr(FLAGS_recursive ? 0 : place.path.rfind('/') + 1));
        std::printf("%19s %10s %s\n", entry.is_directory() ? "" : format_time(entry.modified_us).c_str(),
                    entry.is_directory() ? "PRE" : size_text(entry.size).c_str(), name.c_str());
        ++lines;
        objects += !entry.is_directory();
        bytes += entry.size;
    });
    if (lines == 0 && !place.path.empty()) throw std::runtime_error("no key has this prefix");
    if (FLAGS_summarize) std::printf("\nTotal Objects: %zu\n   Total Size: %s\n", objects, size_text(bytes).c_str());
}

int list(int argc, char** argv) {
    CommandSpec spec = spec_of("s3 ls", "List buckets or objects.", "sandstore s3 ls [s3://BUCKET/PREFIX] [flags]",
                               {"recursive", "human_readable", "summarize"});
    spec.letters = {{'r', "recursive"}};
    spec.positionals_min = 0;
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        given.empty() || given[0] == "s3://" ? print_buckets(endpoint)
                                             : print_objects(remote_place(given[0], endpoint));
    });
}

int print_url(int argc, char** argv) {
    const CommandSpec spec =
        spec_of("s3 presign", "Print a presigned URL that grants temporary access to an object.",
                "sandstore s3 presign s3://BUCKET/KEY [flags]", {"expires_in", "method=s3_method"});
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        const Place place = object_place(given[0], endpoint);
        const auto expires_s = static_cast<uint32_t>(parse_duration_us(FLAGS_expires_in).value_or(0) / 1'000'000);
        std::puts(endpoint.presigned(place.bucket, place.path, {FLAGS_s3_method}, expires_s).c_str());
    });
}

// --- Settings of a bucket

std::string document_of(const std::string& setting, std::string_view given) {
    if (setting == "versioning") {
        if (given != "enable" && given != "suspend") throw std::invalid_argument("expected enable or suspend");
        return XmlWriter("VersioningConfiguration").add("Status", given == "enable" ? "Enabled" : "Suspended").finish();
    }
    if (setting == "consistency") {
        XmlWriter xml("ConsistencyConfiguration");
        xml.add("Reads", take_until(&given, ","));
        return xml.add("Writes", given).finish();
    }
    constexpr size_t kDocumentBytesMax = size_t{8} << 20;
    std::string error = "the file is empty";
    std::string text = read_text_file(std::string(given), kDocumentBytesMax, &error).value_or("");
    if (text.empty()) throw std::runtime_error(str_cat(given, " cannot be read: ", error));
    if (text.size() > kDocumentBytesMax) throw std::runtime_error(str_cat(given, " is larger than 8 MiB"));
    return text;
}

std::string_view summary_of_setting(std::string_view setting) {
    if (setting == "versioning") return "Show, enable or suspend the versioning of a bucket.";
    if (setting == "policy") return "Show, set or delete a bucket policy. FILE is an S3 policy in JSON.";
    if (setting == "cors") return "Show, set or delete a bucket's CORS rules. FILE is an S3 CORSConfiguration in XML.";
    if (setting == "website")
        return "Show, set or delete a bucket's website. FILE is an S3 WebsiteConfiguration in XML.";
    if (setting == "lifecycle") {
        return "Show, set or delete a bucket's lifecycle rules. FILE is an S3 LifecycleConfiguration in XML.";
    }
    return "Show or set a bucket's consistency levels for reads and writes: one, quorum or all.";
}

int configure(int argc, char** argv) {
    const std::string setting = argv[0];
    const bool is_words = setting == "versioning" || setting == "consistency";
    const char* value = !is_words ? "FILE" : setting == "versioning" ? "enable|suspend" : "READS[,WRITES]";
    const std::string name = "s3 " + setting;
    const std::string usage = str_cat("sandstore ", name, " s3://BUCKET [", value, "] [flags]");
    CommandSpec spec = spec_of(name, summary_of_setting(setting), usage);
    if (!is_words) spec.groups.push_back({"Options", {"delete=s3_unset"}});
    spec.positionals_max = 2;
    return run_command(spec, argc, argv, [&](Endpoint& endpoint, const Arguments& given) {
        if (FLAGS_s3_unset && given.size() == 2) throw std::invalid_argument("--delete takes only the bucket");
        const std::string document = given.size() == 2 ? document_of(setting, given[1]) : "";
        const Ask ask{FLAGS_s3_unset ? "DELETE" : document.empty() ? "GET" : "PUT", {{setting, ""}}, {}, document};
        // A service that does not know the setting would take the request for one to delete the bucket.
        if (FLAGS_s3_unset) bucket_place(given[0], endpoint).call({"GET", ask.query});
        const Reply reply = bucket_place(given[0], endpoint).call(ask);
        if (ask.method != "GET") return;
        std::string text = is_words ? "" : reply.body;
        for (const Element& line : is_words ? reply.xml("").children : std::vector<Element>()) {
            if (!line.text.empty()) str_append(&text, line.name, ": ", line.text, "\n");
        }
        std::puts(text.empty() ? "not set" : std::string(trimmed(text)).c_str());
    });
}

constexpr Command kCommands[] = {
    {"mb", make, "create a bucket"},
    {"rb", remove_bucket, "remove a bucket"},
    {"ls", list, "list buckets or objects"},
    {"du", bucket_usage_command, "show the size, quota and request counts of buckets"},
    {"cp", copy_command, "copy files and objects"},
    {"mv", move_command, "move files and objects"},
    {"sync", sync_command, "copy new and changed files and objects"},
    {"rm", remove_command, "delete objects"},
    {"rewind", rewind_command, "return a versioned bucket or prefix to a point in time"},
    {"stat", stat_command, "show the size, checksums and metadata of an object"},
    {"presign", print_url, "print a presigned URL"},
    {"versioning", configure, "show or set a bucket's versioning state"},
    {"policy", configure, "show or set a bucket policy"},
    {"cors", configure, "show or set a bucket's CORS rules"},
    {"lifecycle", configure, "show or set a bucket's lifecycle rules"},
    {"website", configure, "show or set a bucket's index and error documents"},
    {"quota", bucket_quota_command, "show or set a bucket's quota"},
    {"consistency", configure, "show or set a bucket's consistency level: one, quorum or all"},
    {"redundancy", bucket_redundancy_command, "show or set a bucket's replication factor and erasure coding"},
    {"dialect", dialect_command, "show or set whether new buckets follow AWS's or MinIO's rules"},
    {"public", public_command, "list what policies and ACLs make public"},
    {"events", events_command, "show or change a bucket's notification rules"},
    {"webhook", webhook_command, "define the targets of bucket notifications"},
    {"replicate", replicate_command, "replicate a bucket or directory to another site"},
    {"reattach", bucket_reattach_command, "recreate a bucket whose settings are lost"},
};

std::string first_not_empty(std::initializer_list<std::string> values) {
    const auto found = std::ranges::find(values, false, &std::string::empty);
    return found == values.end() ? "" : *found;
}

// What the flags and the AWS_* variables say, without any default.
Endpoint::Options configured_endpoint() {
    Environment aws = process_environment();
    std::string& secret = aws["AWS_SECRET_ACCESS_KEY"];
    if (secret.ends_with('\r')) secret.pop_back();  // From an env file with CRLF line ends.
    return {first_not_empty({FLAGS_endpoint_url, aws["AWS_ENDPOINT_URL_S3"], aws["AWS_ENDPOINT_URL"]}),
            {std::string(trim_blanks(aws["AWS_ACCESS_KEY_ID"])), secret,
             first_not_empty({FLAGS_region, aws["AWS_REGION"], aws["AWS_DEFAULT_REGION"]})},
            aws["AWS_SESSION_TOKEN"],
            first_not_empty({FLAGS_ca_bundle, aws["AWS_CA_BUNDLE"]})};
}

// Fills in what the flags and variables leave open.
void apply_aws_profile(Endpoint::Options* options) {
    AwsProfile profile = read_aws_profile();
    options->url = first_not_empty({options->url, profile["endpoint_url"]});
    if (options->url.empty()) return;
    options->who.region = first_not_empty({options->who.region, profile["region"], kFirstRegion});
    options->ca_file = first_not_empty({options->ca_file, profile["ca_bundle"]});
    if (options->who.access_key.empty() && !FLAGS_no_sign_request)
        options->credentials = AwsCredentials::find(options->who.region, options->ca_file);
}

}  // namespace

Endpoint::Options foreign_endpoint_from_flags() {
    Endpoint::Options options = configured_endpoint();
    apply_aws_profile(&options);
    if (options.url.empty()) throw std::invalid_argument("no S3 endpoint: use --endpoint-url or set AWS_ENDPOINT_URL");
    if (!options.credentials && (options.who.access_key.empty() || options.who.secret.empty()))
        throw std::invalid_argument(
            "no credentials for the S3 service: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE");
    return options;
}

Endpoint::Options endpoint_from_flags(bool has_cluster_path) {
    Endpoint::Options options = configured_endpoint();
    // The variables may be left from `sandstore env` for another cluster.
    const bool means_saved = names_saved_cluster() && flag_source("endpoint_url") != "command line";
    const bool has_aws_profile = !process_environment()["AWS_PROFILE"].empty();
    if (means_saved && has_cluster_path && (has_aws_profile || !options.url.empty()))
        throw std::invalid_argument(
            "s3:// could mean the cluster of --profile or the service of the AWS variables; use --endpoint-url, or "
            "unset them");
    if (means_saved && !options.url.empty()) options = {"", {"", "", FLAGS_region}, "", FLAGS_ca_bundle};
    const std::string region = options.who.region;
    const bool prefers_flag = flag_source("access_key") == "command line" && (!has_cluster_path || options.url.empty());
    // A saved key is for the cluster's own service, where local_service() applies it.
    const bool uses_own_key = !is_saved_flag("access_key") && (options.who.access_key.empty() || prefers_flag);
    if (!FLAGS_no_sign_request) {
        std::optional<AccessKey> key = key_in_place_of_exported(options.who.access_key, options.url);
        if (!key && uses_own_key)
            key = access_key_of(FLAGS_access_key, FLAGS_secret_key, FLAGS_secret_key_file, "--").value_or(AccessKey());
        if (key) options = {options.url, {key->id, key->secret, region}, "", options.ca_file};
    }
    // A default profile must not divert a command from the cluster, nor change the region of a command that has keys.
    if ((has_aws_profile && !means_saved) || (!options.url.empty() && options.who.access_key.empty()))
        apply_aws_profile(&options);
    const bool is_local = options.url.empty();
    const Endpoint::Options local = is_local ? local_service(options.who) : Endpoint::Options();
    if (is_local) {
        options = {local.url, local.who, "", first_not_empty({FLAGS_ca_bundle, local.ca_file, options.ca_file})};
    }
    options.who.region = first_not_empty({region, options.who.region, kFirstRegion});
    if (FLAGS_no_sign_request) options = {options.url, {"", "", options.who.region}, "", options.ca_file};
    options.is_direct = is_local;
    options.find_gateway = local.find_gateway;
    if (options.who.secret.empty() && !options.credentials && !FLAGS_no_sign_request)
        throw std::invalid_argument(
            "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use --no-sign-request");
    return options;
}

int run_command(CommandSpec spec, int argc, char** argv, const std::function<void(Endpoint&, const Arguments&)>& work) {
    spec.groups.push_back({"Service (credentials default to AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)",
                           {"endpoint_url", "region", "no_sign_request", "ca_bundle", "retry_for"}});
    spec.groups.push_back(with_security({"Cluster", {"servers", "timeout"}}));
    spec.notes = "Exit status: 0 success, 1 partial or complete failure, 2 usage error.";
    // Set for `sandstore fs`, these would have a command delete what it was only to show.
    spec.command_line_only = {"force", "delete", "recursive", "bytes", "objects", "switch"};
    spec.command_line_only.emplace_back("dry_run");
    spec.command_line_only.insert(spec.command_line_only.end(), {"wait", "events", "prefix", "suffix"});
    spec.command_line_only.insert(spec.command_line_only.end(), {"accept", "compare", "abandon"});
    const auto needs_servers = [] { return configured_endpoint().url.empty(); };
    const ParsedCommandLine parsed = parse_with_optional_variables(
        argc, argv, spec, {"SANDSTORE_SERVERS", "SANDSTORE_ADDR", "SANDSTORE_TIMEOUT", "SANDSTORE_TLS"}, needs_servers);
    if (parsed.exit_code) return finish(parsed);
    signal(SIGPIPE, SIG_IGN);
    try {
        Endpoint endpoint(endpoint_from_flags());
        work(endpoint, parsed.positionals);
        return 0;
    } catch (const std::invalid_argument& why) {
        return usage_error(spec, why.what());
    } catch (const std::runtime_error& why) {
        std::fprintf(stderr, "sandstore %s: %s\n", std::string(spec.name).c_str(), one_line(why.what()).c_str());
        return 1;
    }
}

Place remote_place(const std::string& text, Endpoint& endpoint) {
    if (!text.starts_with("s3://")) throw std::invalid_argument(str_cat("expected s3://BUCKET, not ", one_line(text)));
    return Place::parse(text, &endpoint);
}

int stat_command(int argc, char** argv) {
    const CommandSpec spec = spec_of("s3 stat", "Show the size, checksums and metadata of an object.",
                                     "sandstore s3 stat s3://BUCKET/KEY [flags]");
    return run_command(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        Fields headers =
            object_place(given[0], endpoint).call({"HEAD", {}, {{"x-amz-checksum-mode", "ENABLED"}}}).headers;
        for (const char* name : {"date", "server", "connection", "accept-ranges", "vary", "x-amz-request-id"})
            headers.erase(name);
        for (const auto& [name, value] : headers) std::puts(one_line(str_cat(name, ": ", value)).c_str());
    });
}

Place bucket_place(const std::string& text, Endpoint& endpoint) {
    const Place place = remote_place(text, endpoint);
    if (!place.path.empty()) throw std::invalid_argument("expected a bucket without a key");
    return place;
}

Place object_place(const std::string& text, Endpoint& endpoint) {
    const Place place = remote_place(text, endpoint);
    if (place.path.empty())
        throw std::invalid_argument(str_cat(one_line(text), " is a bucket; add a key, or see --help"));
    return place;
}

void make_bucket(const Place& place) {
    const std::string region = endpoint_from_flags().who.region;
    const std::string where = XmlWriter("CreateBucketConfiguration").add("LocationConstraint", region).finish();
    place.call_bucket({"PUT", {}, {}, region == kFirstRegion ? std::string_view() : where});
}

}  // namespace sandstore::s3

int sandstore::s3_command(int argc, char** argv) {
    return run_subcommand(
        {"s3", "manage buckets and objects in Sandstore or any other S3 service.", "[arguments] [flags]",
         "Without an endpoint, the commands use the cluster at --servers, or the node in whose container they run."},
        s3::kCommands, argc, argv);
}
