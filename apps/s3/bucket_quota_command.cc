// sandstore s3 quota: shows or sets a bucket's quota through the ?quota extension of the S3 API.
#include <gflags/gflags.h>

#include <cstdio>

#include "apps/s3/s3_commands.h"
#include "apps/terminal/units.h"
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

void print_bucket_quota(const Element& quota) {
    const auto number = [&quota](std::string_view name) {
        return number_argument(name, quota.needed(name).text, 0, INT64_MAX);
    };
    const uint64_t bytes_max = number("MaxBytes");
    const uint64_t objects_max = number("MaxObjects");
    const std::string text =
        FLAGS_s3_quota_json
            ? str_cat(R"({"bytes":)", number("Bytes"), R"(,"bytes_max":)", bytes_max, R"(,"objects":)",
                      number("Objects"), R"(,"objects_max":)", objects_max, R"(,"upload_bytes":)",
                      number("UploadBytes"), "}")
            : str_cat("Bytes: ", format_bytes(number("Bytes")),
                      " (limit: ", bytes_max == 0 ? "none" : format_bytes(bytes_max), ")\nObjects: ", number("Objects"),
                      " (limit: ", objects_max == 0 ? "none" : str_cat(objects_max),
                      ")\nUploads in progress: ", format_bytes(number("UploadBytes")));
    std::puts(text.c_str());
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
    const Fields query = {{"quota", ""}};
    // A service without the extension might take the PUT for a request to create the bucket.
    const Element quota = place.call({"GET", query}).xml("");
    if (quota.name != "BucketQuota") throw std::runtime_error("this S3 service does not support bucket quotas");
    if (!sets && !FLAGS_s3_unset) return print_bucket_quota(quota);
    place.call({"PUT", query, {}, xml.finish()});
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

}  // namespace sandstore::s3
