// sandstore s3 dialect and sandstore s3 public.
#include <cstdio>

#include "apps/s3/s3_commands.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/dialect_names.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

// Another service ignores the parameter, and returns a listing.
Element read_extension(Endpoint& endpoint, const std::string& bucket, const Fields& query, std::string_view root) {
    Element found = endpoint.call(bucket, "", {"GET", query}).xml("");
    if (found.name != root) throw std::runtime_error("this S3 service does not support the command");
    return found;
}

void show_or_set_dialect(Endpoint& endpoint, const Arguments& given) {
    const bool sets = !given.empty() && !given[0].starts_with("s3://");
    if (sets && given[0] != "aws" && given[0] != "minio")
        throw std::invalid_argument("expected aws, minio or s3://BUCKET");
    const std::string bucket = sets || given.empty() ? "" : bucket_place(given[0], endpoint).bucket;
    const Fields query = {{kDialectParameter, ""}};
    const std::string before = one_line(read_extension(endpoint, bucket, query, "Dialect").text);
    if (sets) endpoint.call("", "", {"PUT", query, {}, XmlWriter("Dialect").add_text(given[0]).finish()});
    std::puts(
        (sets ? str_cat("New buckets get the dialect ", given[0], ". Existing ones keep theirs.") : before).c_str());
}

void print_public_grants(Endpoint& endpoint, const std::string& bucket) {
    for (Fields query = {{kPublicParameter, ""}};;) {
        const Element page = read_extension(endpoint, bucket, query, "PublicGrants");
        for (const Element* each : page.all("Grant")) {
            const Element& grant = *each;
            const std::string place = str_cat("s3://", bucket, grant["Key"] ? "/" : "", url_decode(grant["Key"].text),
                                              grant["VersionId"] ? "?versionId=" : "", grant["VersionId"].text);
            std::printf("%s\t%s\t%s\n", one_line(place).c_str(), grant["Acl"] ? "acl" : "policy",
                        one_line(grant["Acl"].text + grant["Policy"].text).c_str());
        }
        if (!page["NextContinuationToken"]) return;
        query["continuation-token"] = page["NextContinuationToken"].text;
    }
}

void print_all_public_grants(Endpoint& endpoint, const Arguments& given) {
    if (!given.empty()) return print_public_grants(endpoint, bucket_place(given[0], endpoint).bucket);
    // Fails for a user from whom ListBuckets would hide some.
    read_extension(endpoint, "", {{kDialectParameter, ""}}, "Dialect");
    size_t unchecked = 0;
    for (Fields query;;) {
        const Element page = endpoint.call("", "", {"GET", query}).xml("ListAllMyBucketsResult");
        for (const Element& bucket : page["Buckets"].children) {
            try {
                print_public_grants(endpoint, bucket["Name"].text);
            } catch (const Refused& why) {
                ++unchecked;
                std::fprintf(stderr, "%s\n", one_line(str_cat("s3://", bucket["Name"].text, ": ", why.what())).c_str());
            }
        }
        if (!page["ContinuationToken"]) break;
        query["continuation-token"] = page["ContinuationToken"].text;
    }
    if (unchecked != 0) throw std::runtime_error(str_cat("buckets that could not be checked: ", unchecked));
}

}  // namespace

int dialect_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 dialect",
        .summary = "Show or set whether new buckets follow AWS's or MinIO's rules, or show a bucket's.",
        .usage = "sandstore s3 dialect [aws|minio|s3://BUCKET] [flags]",
        .positionals_max = 1,
        .positionals_name = "DIALECT"};
    return run_command(spec, argc, argv, show_or_set_dialect);
}

int public_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "s3 public",
        .summary = "List the bucket policies, bucket ACLs and object ACLs that grant access to everyone.",
        .usage = "sandstore s3 public [s3://BUCKET] [flags]",
        .positionals_max = 1,
        .positionals_name = "s3://BUCKET"};
    return run_command(spec, argc, argv, print_all_public_grants);
}

}  // namespace sandstore::s3
