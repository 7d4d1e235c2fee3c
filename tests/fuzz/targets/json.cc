// JSON from outside (runtime/json/strict_json.h) and what is read from it: etcd's answers, the records of members and
// of the cluster, and the files that say whose a data directory is. What is understood is written so that it is
// understood again.
#include <functional>
#include <optional>

#include "actors/chunk/disk_mark.h"
#include "actors/cluster/identity.h"
#include "actors/cluster/member_record.h"
#include "actors/cluster/view_cache.h"
#include "actors/etcd/etcd_range.h"
#include "runtime/check.h"
#include "runtime/json/strict_json.h"
#include "tests/fuzz/input.h"

namespace sandstore {
namespace {

// `parse` gives nothing, with the reason, or something that `write` makes the same text of again and again.
template <typename Parse, typename Write>
void try_text(std::string_view text, Parse parse, Write write) {
    std::string error;
    const auto value = parse(text, &error);
    SANDSTORE_CHECK(value || !error.empty(), "a refusal without a reason");
    SANDSTORE_CHECK(error.size() < 2'000 && error.find('\n') == std::string::npos, "error=", error);
    if (!value) return;
    const std::string written = write(*value);
    const auto again = parse(written, &error);
    SANDSTORE_CHECK(again, "what was written is not understood: ", written, ": ", error);
    SANDSTORE_CHECK(write(*again) == written, "written=", written, " again=", write(*again));
}

// It goes to other nodes, and to the log.
template <typename Body>
void check_encodes(const Body& body) {
    Body again;
    SANDSTORE_CHECK(again.ParseFromString(body.SerializeAsString()),
                    "what was taken in cannot be sent on: ", body.ShortDebugString());
}

void try_member(std::string_view text) {
    std::string error;
    const std::optional<Json::Value> json = parse_json(text, &error);
    const std::string id = json ? json_string(*json, "id").value_or("") : "";
    const auto parse = [&id](std::string_view record, std::string* why) {
        std::optional<pb::Member> member = parse_member_record(id, record, why);
        if (member) check_encodes(*member);
        return member;
    };
    try_text(text, parse, member_record_text);
}

void try_etcd(std::string_view text) {
    std::string error;
    const std::optional<std::vector<EtcdRecord>> records = parse_etcd_range(text, &error);
    SANDSTORE_CHECK(records || !error.empty(), "a refusal without a reason");
    if (records) {
        for (const EtcdRecord& record : *records) try_member(record.value);
    }
    const std::string refusal = etcd_refusal(503, text);
    SANDSTORE_CHECK(refusal.find('\n') == std::string::npos && refusal.size() < 2'000, "refusal=", refusal);
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    const std::string_view text = text_of(data, size);
    try_text(text, parse_json, json_line);
    try_member(text);
    try_etcd(text);
    try_text(text, parse_cluster_record, cluster_record_text);
    try_text(text, parse_identity, identity_text);
    try_text(text, parse_chunk_mark, chunk_mark_text);
    try_text(text, parse_view_cache, [](const pb::ClusterView& view) {
        check_encodes(view);
        return view_cache_text(view);
    });
    try_text(text, parse_disk_mark, disk_mark_text);
    try_text(text, parse_known_disks, known_disks_text);
    return 0;
}
