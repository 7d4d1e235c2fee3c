#include "apps/fsck/protection_check.h"

#include <cstdio>
#include <set>

#include "actors/fs/protection.h"
#include "apps/common/relabel_tree.h"
#include "apps/fsck/file_search.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kWeakenedListedMax = 1'000;

bool is_weakened(const pb::Mismatches::Mismatch& mismatch) {
    return mismatch.extent().chunk().copies() != 0 || mismatch.references() > 1 || mismatch.linked();
}

void add_weakened(const pb::Mismatches& page, ProtectionReport* report) {
    for (const pb::Mismatches::Mismatch& mismatch : page.found()) {
        const pb::ChunkPlace& chunk = mismatch.extent().chunk();
        if (!is_weakened(mismatch)) {
            ++report->unconverted;
            continue;
        }
        if (report->findings.contains(key_of(chunk.id()))) continue;
        ++report->weakened;
        if (report->findings.size() >= kWeakenedListedMax) continue;
        report->findings[key_of(chunk.id())] = {.inode = mismatch.inode(),
                                                .replicas = replicas_for(chunk.copies(), page.default_copies()),
                                                .wanted = replicas_for(mismatch.copies(), page.default_copies()),
                                                .is_fragment = chunk.has_stripe(),
                                                .paths = {}};
    }
}

std::string describe_weakened(const ChunkKey& key, const WeakenedChunk& chunk) {
    std::string text = str_cat("chunk ", to_string(key), ": weakened, ");
    if (chunk.is_fragment) {
        str_append(&text, "its stripe survives fewer failures than the ", chunk.wanted - 1, " that inode ", chunk.inode,
                   " asks for");
    } else {
        str_append(&text, "its replication factor is ", chunk.replicas, " but inode ", chunk.inode, " asks for ",
                   chunk.wanted);
    }
    if (!chunk.paths.empty()) str_append(&text, "; used by ", one_line(chunk.paths.front()));
    return text;
}

}  // namespace

ProtectionReport check_protection(Client& client, FsckCluster& cluster) {
    ProtectionReport report;
    report.status = scan_mismatches(client, true, [&](const pb::Mismatches& page) { add_weakened(page, &report); });
    std::set<ChunkKey> chunks;
    for (const auto& [key, chunk] : report.findings) chunks.insert(key);
    for (FileSearch::Hit& hit : FileSearch(cluster).find(std::move(chunks))) {
        report.findings[hit.chunk].paths.push_back(std::move(hit.path));
    }
    return report;
}

uint64_t restore_protection(Client& client) {
    uint64_t raised = 0;
    ClientStatus failure;
    // A failed scan is reported by the check that follows.
    (void)scan_mismatches(client, true, [&](const pb::Mismatches& page) {
        pb::Mismatches weakened;
        weakened.set_default_copies(page.default_copies());
        for (const pb::Mismatches::Mismatch& mismatch : page.found()) {
            if (is_weakened(mismatch)) *weakened.add_found() = mismatch;
        }
        if (failure.ok()) failure = raise_weak_chunks(client, weakened, &raised);
    });
    if (raised > 0) {
        std::fputs(str_cat("sandstore fsck: requested more replicas for ", raised, " weakened chunk",
                           raised == 1 ? "\n" : "s\n")
                       .c_str(),
                   stderr);
    }
    if (!failure.ok()) {
        std::fprintf(stderr, "sandstore fsck: cannot restore weakened chunks: %s\n", one_line(failure.text()).c_str());
    }
    return raised;
}

void print_protection(const ProtectionReport& report, size_t findings_max) {
    size_t shown = 0;
    bool has_fragments = false;
    for (const auto& [key, chunk] : report.findings) {
        if (shown++ < findings_max) std::puts(describe_weakened(key, chunk).c_str());
        has_fragments = has_fragments || chunk.is_fragment;
    }
    if (report.weakened > findings_max) std::puts(str_cat("and ", report.weakened - findings_max, " more").c_str());
    if (report.weakened > 0) {
        std::puts(
            str_cat("`sandstore fsck --repair` restores weakened chunks",
                    has_fragments ? "; for stripes it needs feature level 12 (`sandstore cluster raise-features`)" : "")
                .c_str());
    }
    if (report.unconverted > 0) {
        std::fputs(str_cat("sandstore fsck: warning: ", report.unconverted,
                           report.unconverted == 1 ? " extent has" : " extents have",
                           " the default replication factor although a higher one is set; `sandstore fs setcopies` "
                           "without --new-only converts existing data\n")
                       .c_str(),
                   stderr);
    }
    if (!report.status.ok()) {
        std::fprintf(stderr, "sandstore fsck: replication factors were not checked: %s\n",
                     one_line(report.status.text()).c_str());
    }
}

Json::Value json_of_protection(const ProtectionReport& report) {
    Json::Value json(Json::objectValue);
    json["checked"] = report.status.ok();
    json["weakened"] = Json::UInt64{report.weakened};
    json["unconverted"] = Json::UInt64{report.unconverted};
    json["findings"] = Json::Value(Json::arrayValue);
    for (const auto& [key, chunk] : report.findings) {
        Json::Value& line = json["findings"].append(Json::Value(Json::objectValue));
        line["chunk"] = to_string(key);
        line["inode"] = Json::UInt64{chunk.inode};
        line["replicas"] = chunk.replicas;
        line["wanted"] = chunk.wanted;
        line["fragment"] = chunk.is_fragment;
        line["paths"] = Json::Value(Json::arrayValue);
        for (const std::string& path : chunk.paths) line["paths"].append(path);
    }
    return json;
}

}  // namespace sandstore
