// sandstore s3 quota and s3 du: the quota and the usage of buckets, through the ?quota extension of the S3 API.
#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "apps/s3/s3_commands.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"

DEFINE_string(s3_quota_bytes, "", "maximum total size of the objects, such as 10GiB; none: no limit");
DEFINE_string(s3_quota_objects, "", "maximum number of objects, including noncurrent versions; none: no limit");
DEFINE_bool(s3_quota_json, false, "print the quota and the usage as JSON; a limit of 0 means none");
DECLARE_bool(s3_unset);

namespace sandstore::s3 {
namespace {

void add_quota_limit(std::string_view element, const std::string& text, bool is_size, XmlWriter* xml) {
    if (text.empty()) return;
    const uint64_t limit = (is_size ? parse_size(text) : whole_number(text)).value_or(0);
    if (limit == 0 && text != "none") {
        throw std::invalid_argument(str_cat("bad limit \"", text, "\": expected ",
                                            is_size ? "a size such as 10GiB" : "a positive integer", ", or none"));
    }
    xml->add(element, limit);
}

struct BucketRequests {
    uint64_t all = 0;
    uint64_t client_errors = 0;
    uint64_t server_errors = 0;
    uint64_t received_bytes = 0;
    uint64_t sent_bytes = 0;
    uint64_t uncounted_nodes = 0;

    uint64_t errors() const { return client_errors + server_errors; }
    std::string json_fields() const {
        return str_cat(R"(,"requests":)", all, R"(,"client_errors":)", client_errors, R"(,"server_errors":)",
                       server_errors, R"(,"received_bytes":)", received_bytes, R"(,"sent_bytes":)", sent_bytes);
    }
};

struct BucketUsage {
    uint64_t bytes = 0;
    uint64_t bytes_max = 0;
    uint64_t objects = 0;
    uint64_t objects_max = 0;
    uint64_t upload_bytes = 0;
    std::optional<BucketRequests> requests = {};  // Nothing from a server of release 0.5.

    std::string bytes_limit() const { return bytes_max == 0 ? "none" : format_bytes(bytes_max); }
    std::string objects_limit() const { return objects_max == 0 ? "none" : str_cat(objects_max); }
    std::string json_fields() const {
        return str_cat(R"("bytes":)", bytes, R"(,"bytes_max":)", bytes_max, R"(,"objects":)", objects,
                       R"(,"objects_max":)", objects_max, R"(,"upload_bytes":)", upload_bytes,
                       requests ? requests->json_fields() : "");
    }
};

BucketUsage read_bucket_usage(Endpoint& endpoint, const std::string& bucket, bool with_requests = false) {
    Fields headers;
    if (with_requests) headers["x-sandstore-requests"] = "true";
    const Element quota = endpoint.call(bucket, "", {"GET", {{"quota", ""}}, headers}).xml("");
    if (quota.name != "BucketQuota") throw std::runtime_error("this S3 service does not support bucket quotas");
    const auto number = [&quota](std::string_view name) -> uint64_t {
        return number_argument(name, quota.needed(name).text, 0, INT64_MAX);
    };
    BucketUsage usage{number("Bytes"), number("MaxBytes"), number("Objects"), number("MaxObjects"),
                      number("UploadBytes")};
    if (quota["Requests"]) {
        usage.requests = {number("Requests"),      number("ClientErrors"), number("ServerErrors"),
                          number("ReceivedBytes"), number("SentBytes"),    number("UncountedNodes")};
    }
    return usage;
}

void print_bucket_quota(const BucketUsage& usage) {
    const std::string text = FLAGS_s3_quota_json
                                 ? str_cat("{", usage.json_fields(), "}")
                                 : str_cat("Bytes: ", format_bytes(usage.bytes), " (limit: ", usage.bytes_limit(),
                                           ")\nObjects: ", usage.objects, " (limit: ", usage.objects_limit(),
                                           ")\nUploads in progress: ", format_bytes(usage.upload_bytes));
    std::puts(text.c_str());
}

std::vector<std::string> buckets_to_measure(Endpoint& endpoint, const Arguments& given) {
    if (!given.empty() && given[0] != "s3://") return {bucket_place(given[0], endpoint).bucket};
    std::vector<std::string> names;
    const Element all = endpoint.call("", "", {}).xml("ListAllMyBucketsResult");
    for (const Element* bucket : all["Buckets"].all("Bucket")) names.push_back((*bucket)["Name"].text);
    return names;
}

void print_usage_of_buckets(Endpoint& endpoint, const Arguments& given) {
    const std::vector<std::string> names = buckets_to_measure(endpoint, given);
    std::vector<std::vector<std::string>> rows = {
        {"BUCKET", "SIZE", "OBJECTS", "UPLOADS", "MAX-SIZE", "MAX-OBJECTS", "REQUESTS", "ERRORS"}};
    BucketUsage total;
    uint64_t requests = 0, errors = 0, uncounted_nodes = 0;
    size_t skipped = 0;
    for (const std::string& name : names) {
        BucketUsage usage;
        try {
            usage = read_bucket_usage(endpoint, name, true);
        } catch (const Refused& refused) {
            std::fprintf(stderr, "sandstore s3 du: %s\n", one_line(str_cat(name, ": ", refused.what())).c_str());
            ++skipped;
            continue;
        }
        if (FLAGS_s3_quota_json) {
            const std::string quoted(trimmed(json_line(name)));
            std::puts(str_cat(R"({"bucket":)", quoted, ",", usage.json_fields(), "}").c_str());
        }
        rows.push_back({one_line(name), format_bytes(usage.bytes), str_cat(usage.objects),
                        format_bytes(usage.upload_bytes), usage.bytes_limit(), usage.objects_limit(), "-", "-"});
        if (usage.requests) {
            rows.back().end()[-2] = str_cat(usage.requests->all);
            rows.back().back() = str_cat(usage.requests->errors());
            requests += usage.requests->all;
            errors += usage.requests->errors();
            uncounted_nodes = std::max(uncounted_nodes, usage.requests->uncounted_nodes);
        }
        total.bytes += usage.bytes;
        total.objects += usage.objects;
        total.upload_bytes += usage.upload_bytes;
    }
    if (rows.size() > 2) {
        rows.push_back({"(total)", format_bytes(total.bytes), str_cat(total.objects), format_bytes(total.upload_bytes),
                        "", "", str_cat(requests), str_cat(errors)});
    }
    if (!FLAGS_s3_quota_json) print_table(rows, {rows[0].begin() + 1, rows[0].end()});
    if (uncounted_nodes > 0) {
        const std::string nodes = str_cat(uncounted_nodes, uncounted_nodes == 1 ? " node" : " nodes");
        std::fprintf(stderr, "sandstore s3 du: the requests of %s are missing: see `sandstore status`\n",
                     nodes.c_str());
    }
    if (skipped > 0) throw std::runtime_error(str_cat(skipped, " of ", names.size(), " buckets are not counted"));
}

void show_or_set_quota(Endpoint& endpoint, const Arguments& given) {
    const Place place = remote_place(given[0], endpoint);
    if (!place.path.empty()) throw std::invalid_argument("expected a bucket without a key");
    if (given.size() == 2 && !FLAGS_s3_quota_bytes.empty())
        throw std::invalid_argument("give either SIZE or --bytes, not both");
    const std::string bytes = given.size() == 2 ? given[1] : FLAGS_s3_quota_bytes;
    const bool sets = !bytes.empty() || !FLAGS_s3_quota_objects.empty();
    if (sets && FLAGS_s3_unset) throw std::invalid_argument("--delete takes only the bucket");
    XmlWriter xml("BucketQuota");
    add_quota_limit("MaxBytes", FLAGS_s3_unset ? "none" : bytes, true, &xml);
    add_quota_limit("MaxObjects", FLAGS_s3_unset ? "none" : FLAGS_s3_quota_objects, false, &xml);
    // A service without the extension might take the PUT for a request to create the bucket.
    const BucketUsage usage = read_bucket_usage(endpoint, place.bucket);
    if (!sets && !FLAGS_s3_unset) return print_bucket_quota(usage);
    place.call({"PUT", {{"quota", ""}}, {}, xml.finish()});
}

}  // namespace

int bucket_quota_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 quota",
        .summary = "Show or set a bucket's quota. It counts current and noncurrent versions of every size.",
        .usage = "sandstore s3 quota s3://BUCKET [SIZE|none] [flags]",
        .groups = {{"Options",
                    {"bytes=s3_quota_bytes", "objects=s3_quota_objects", "delete=s3_unset", "json=s3_quota_json"}}},
        .positionals_min = 1,
        .positionals_max = 2,
        .positionals_name = "s3://BUCKET"};
    return run_command(spec, argc, argv, show_or_set_quota);
}

int bucket_usage_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 du",
        .summary = "Show the size (with noncurrent versions), quota and request counts of all buckets or of one.",
        .usage = "sandstore s3 du [s3://BUCKET] [flags]",
        .groups = {{"Options", {"json=s3_quota_json"}}},
        .positionals_max = 1,
        .positionals_name = "s3://BUCKET"};
    return run_command(spec, argc, argv, print_usage_of_buckets);
}

}  // namespace sandstore::s3
