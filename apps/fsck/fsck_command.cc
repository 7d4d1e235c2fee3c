// sandstore fsck: whether every chunk that files need is there, with all its copies, and nothing else; and
// whether S3 objects and their content match; and whether search indices are intact.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cstdio>
#include <optional>

#include "apps/common/await_registration.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/missing_cluster.h"
#include "apps/fsck/chunk_check.h"
#include "apps/fsck/file_search.h"
#include "apps/fsck/index_report.h"
#include "apps/fsck/object_check.h"
#include "apps/fsck/page_check.h"
#include "apps/fsck/protection_check.h"
#include "apps/fsck/running_cluster.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_bool(repair, false, "repair the problems found, then check again");
DEFINE_bool(drop_orphaned_shards, false, "delete the search shards that belong to no index, with their documents");
DEFINE_string(settle, "30s",
              "how long an inconsistency must persist to be reported; shorter ones may be operations in progress");

namespace sandstore {

namespace {

constexpr size_t kShownMax = 50;                    // Findings and files that people are told of; JSON has more.
constexpr size_t kSearchedMax = 1'000;              // Chunks whose files are looked for.
constexpr int kIncomplete = 3;                      // Exit status: not all of the cluster could be looked at.
constexpr uint64_t kRestoredSettleUs = 60'000'000;  // For the replicas of chunks whose factor was raised.

const FlagRule kSettleRule("settle", duration_between(0, 3'600'000'000));

const CommandSpec& spec() {
    static const CommandSpec kSpec = {
        .name = "fsck",
        .summary =
            "Check the namespace against the chunks on all nodes, S3 objects against their content, and the shards "
            "of search indices, and read all metadata pages, while the cluster is online.",
        .usage = "sandstore fsck [flags]",
        .groups = {with_security({"Cluster", {"servers", "timeout"}}),
                   {"Check", {"repair", "drop_orphaned_shards", "settle"}},
                   {"Output", {"json"}}},
        .notes =
            "Exit status: 0 no problems, 1 problems found, 2 usage error, 3 some nodes, buckets or shards could not "
            "be\n"
            "checked and the others have no problems.",
    };
    return kSpec;
}

struct FsckOutcome {
    ChunkReport report;
    std::vector<FileSearch::Hit> files;
    bool more_files = false;
    ObjectReport objects;
    IndexReport indices;
    ProtectionReport protection;
    PageReport pages;

    bool any() const {
        return report.any() || objects.any() || !indices.findings.empty() || protection.weakened > 0 ||
               !pages.damaged.empty() || report.census.is_wrong();
    }
    bool complete() const {
        const bool has_protection = protection.status.ok() || protection.status.code == pb::STATUS_EOPNOTSUPP;
        return report.complete() && objects.unchecked.empty() && indices.unchecked.empty() && has_protection &&
               pages.unchecked.empty();
    }
};

std::string counted(uint64_t count, std::string_view what) {
    return str_cat(count, " ", what, count == 1 ? "" : "s");
}

std::string listed(const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) str_append(&text, text.empty() ? "" : ", ", name);
    return text;
}

std::string sentence_of(const ChunkFinding& finding) {
    const std::string chunk = str_cat("chunk ", to_string(finding.chunk));
    const std::string nodes = listed(finding.nodes);
    switch (finding.fault) {
        case ChunkFault::kMissing:
            return str_cat(chunk, ": missing, no node has an intact replica; expected on ", nodes);
        case ChunkFault::kDamaged:
            return str_cat(chunk, ": damaged on ", nodes);
        case ChunkFault::kShort:
            return str_cat(chunk, nodes.empty() ? ": is assigned to too few nodes" : ": replica missing on ", nodes);
        case ChunkFault::kExtra:
            return str_cat(chunk, ": stored on ", nodes, " but not referenced there");
    }
    return chunk;
}

FsckOutcome look(RunningCluster& cluster, uint64_t settle_min_us) {
    std::optional<ProgressBar> bar;  // Its line ends before anything is said.
    ChunkCheck::Options options;
    options.nodes = cluster.members();
    options.homes = cluster.homes();
    options.settle_us = std::max(parse_duration_us(FLAGS_settle).value(), settle_min_us);
    options.on_progress = [&bar](uint64_t done, uint64_t total) {
        if (!bar) bar.emplace("checking", total, ProgressUnit::kChunks);
        bar->update(done);
    };
    FsckOutcome outcome;
    Client client(client_options_from_flags());
    const ClientStatus registered = await_registration(client);
    outcome.report = ChunkCheck(cluster, options).run();
    if (!registered.ok() && outcome.report.problem.empty()) outcome.report.problem = registered.text();
    bar.reset();
    std::set<ChunkKey> hit;
    for (const ChunkFinding& finding : outcome.report.findings) {
        const bool matters = finding.fault == ChunkFault::kMissing || finding.fault == ChunkFault::kDamaged;
        if (matters && hit.size() < kSearchedMax) hit.insert(finding.chunk);
    }
    if (hit.empty()) return outcome;
    FileSearch search(cluster);
    outcome.more_files = hit.size() >= kSearchedMax;
    outcome.files = search.find(std::move(hit));
    outcome.more_files = outcome.more_files || search.gave_up();
    return outcome;
}

std::string summary(const ChunkReport& report, uint64_t weakened = 0) {
    if (!report.any() && weakened == 0) {
        if (report.census.is_wrong()) return str_cat(counted(report.chunks, "chunk"), ", no problems with replicas");
        const std::string_view verdict =
            report.complete() ? ", no problems found" : ", no problems found in what was checked";
        return str_cat(counted(report.chunks, "chunk"), verdict);
    }
    return str_cat(counted(report.chunks, "chunk"), ": ", report.count(ChunkFault::kMissing), " missing, ",
                   report.count(ChunkFault::kDamaged), " damaged, ", report.count(ChunkFault::kShort),
                   " under-replicated, ", report.count(ChunkFault::kExtra), " unreferenced",
                   weakened == 0 ? "" : str_cat(", ", weakened, " weakened"));
}

ObjectReport look_at_objects(const FsckOutcome& outcome) {
    ObjectCheckOptions options;
    std::set<ChunkKey> missing;
    for (const ChunkFinding& finding : outcome.report.findings) {
        if (finding.fault == ChunkFault::kMissing) missing.insert(finding.chunk);
    }
    for (const FileSearch::Hit& hit : outcome.files) {
        if (missing.contains(hit.chunk)) options.damaged_files.insert(hit.path);
    }
    return check_objects(*objects_of_cluster(client_options_from_flags()), options);
}

void print_objects(const ObjectReport& report) {
    uint64_t total = 0;
    for (const auto& [fault, count] : report.counts) total += count;
    const size_t shown = std::min(report.findings.size(), kShownMax);
    for (size_t i = 0; i < shown; ++i) std::puts(sentence_of(report.findings[i]).c_str());
    if (total > shown) std::printf("and %s\n", counted(total - shown, "more finding").c_str());
    for (const std::string& advice : advice_for(report)) std::puts(advice.c_str());
    if (report.buckets > 0 || report.any()) {
        const std::string verdict = report.any() ? counted(total, "problem") : "no problems";
        std::printf("%s in %s, %s found%s\n", counted(report.objects, "object").c_str(),
                    counted(report.buckets, "bucket").c_str(), verdict.c_str(),
                    report.unchecked.empty() ? "" : " in what was checked");
    }
    for (const auto& [table, why] : report.unchecked) {
        std::fprintf(stderr, "sandstore fsck: table %s was not checked: %s\n", one_line(table).c_str(),
                     one_line(why).c_str());
    }
    if (report.is_denied) {
        std::fputs("sandstore fsck: S3 objects were not checked: permission denied; run it as an administrator\n",
                   stderr);
    }
}

Json::Value json_of_objects(const ObjectReport& report) {
    Json::Value json(Json::objectValue);
    json["checked"] = !report.is_denied;
    json["buckets"] = Json::UInt64{report.buckets};
    json["objects"] = Json::UInt64{report.objects};
    for (const ObjectFault fault :
         {ObjectFault::kNoContent, ObjectFault::kDamagedContent, ObjectFault::kNoObject, ObjectFault::kBrokenBucket}) {
        json[std::string(name_of(fault))] = Json::UInt64{report.counts.contains(fault) ? report.counts.at(fault) : 0};
    }
    json["findings"] = Json::Value(Json::arrayValue);
    for (const ObjectFinding& finding : report.findings) {
        Json::Value line(Json::objectValue);
        line["fault"] = std::string(name_of(finding.fault));
        line["bucket"] = finding.bucket;
        line["key"] = finding.key;
        line["version"] = finding.version;
        line["upload"] = finding.upload;
        line["path"] = finding.path;
        line["detail"] = finding.detail;
        json["findings"].append(std::move(line));
    }
    json["unchecked"] = Json::Value(Json::objectValue);
    for (const auto& [table, why] : report.unchecked) json["unchecked"][table] = why;
    return json;
}

void print(const FsckOutcome& outcome) {
    const ChunkReport& report = outcome.report;
    uint64_t total = 0;
    for (const uint64_t count : report.counts) total += count;
    const size_t shown = std::min(report.findings.size(), kShownMax);
    for (size_t i = 0; i < shown; ++i) std::printf("%s\n", sentence_of(report.findings[i]).c_str());
    if (total > shown) std::printf("and %s\n", counted(total - shown, "more finding").c_str());
    const size_t files = std::min(outcome.files.size(), kShownMax);
    for (size_t i = 0; i < files; ++i) {
        const FileSearch::Hit& hit = outcome.files[i];
        std::printf("%s: needs chunk %s\n", one_line(hit.path).c_str(), to_string(hit.chunk).c_str());
    }
    const size_t left = outcome.files.size() - files;
    if (left > 0) std::printf("and %s\n", counted(left, "more file").c_str());
    if (outcome.more_files) std::puts("and possibly more files: the search was incomplete");
    print_protection(outcome.protection, kShownMax);
    std::printf("%s\n", summary(report, outcome.protection.weakened).c_str());
    if (report.census.is_wrong()) std::puts(one_line(sentence_of(report.census)).c_str());
    print_objects(outcome.objects);
    print_indices(outcome.indices, kShownMax);
    for (const auto& [replica, damage] : outcome.pages.damaged) std::puts(one_line(damage).c_str());
    for (const auto& [name, reason] : outcome.pages.lost) print_loss(name, reason);
    if (outcome.pages.bytes > 0 && outcome.pages.damaged.empty())
        std::printf("%s of metadata pages are intact\n", format_bytes(outcome.pages.bytes).c_str());
    for (const std::string& why : outcome.pages.unchecked)
        std::fprintf(stderr, "sandstore fsck: %s\n", one_line(why).c_str());
    for (const auto& [node, why] : report.silent) {
        std::fprintf(stderr, "sandstore fsck: %s was not checked: %s\n", node.c_str(), one_line(why).c_str());
    }
    if (!report.problem.empty()) std::fprintf(stderr, "sandstore fsck: %s\n", one_line(report.problem).c_str());
}

void print_json(const FsckOutcome& outcome) {
    const ChunkReport& report = outcome.report;
    const auto number = [](uint64_t value) { return Json::Value(static_cast<Json::UInt64>(value)); };
    Json::Value json(Json::objectValue);
    json["chunks"] = number(report.chunks);
    json["in_order"] = !outcome.any() && outcome.complete();
    json["complete"] = outcome.complete();
    json["s3"] = json_of_objects(outcome.objects);
    json["search"] = json_of_indices(outcome.indices);
    json["protection"] = json_of_protection(outcome.protection);
    json["damaged_state"] = Json::Value(Json::arrayValue);
    for (const auto& [replica, damage] : outcome.pages.damaged) json["damaged_state"].append(damage);
    json["pages"]["bytes"] = number(outcome.pages.bytes);
    json["pages"]["lost"] = Json::Value(Json::objectValue);
    for (const auto& [name, reason] : outcome.pages.lost) json["pages"]["lost"][name] = reason;
    json["pages"]["unchecked"] = Json::Value(Json::arrayValue);
    for (const std::string& why : outcome.pages.unchecked) json["pages"]["unchecked"].append(why);
    json["census"]["compared"] = report.census.is_compared;
    json["census"]["differences"] = Json::Value(Json::arrayValue);
    for (const std::string& difference : report.census.differences) json["census"]["differences"].append(difference);
    json["problem"] = report.problem;
    for (size_t i = 0; i < kChunkFaults; ++i) {
        json[std::string(name_of(static_cast<ChunkFault>(i)))] = number(report.counts[i]);
    }
    json["findings"] = Json::Value(Json::arrayValue);
    for (const ChunkFinding& finding : report.findings) {
        Json::Value line(Json::objectValue);
        line["chunk"] = to_string(finding.chunk);
        line["fault"] = std::string(name_of(finding.fault));
        line["nodes"] = Json::Value(Json::arrayValue);
        for (const std::string& node : finding.nodes) line["nodes"].append(node);
        json["findings"].append(std::move(line));
    }
    json["files"] = Json::Value(Json::arrayValue);
    for (const FileSearch::Hit& hit : outcome.files) {
        Json::Value line(Json::objectValue);
        line["path"] = hit.path;
        line["chunk"] = to_string(hit.chunk);
        json["files"].append(std::move(line));
    }
    json["more_files"] = outcome.more_files;
    json["silent"] = Json::Value(Json::objectValue);
    for (const auto& [node, why] : report.silent) json["silent"][node] = why;
    Json::StreamWriterBuilder builder;
    builder["indentation"] = "  ";
    std::printf("%s\n", Json::writeString(builder, json).c_str());
}

void repair(RunningCluster& cluster, const ChunkReport& report) {
    const std::vector<std::string> nodes(report.nodes.begin(), report.nodes.end());
    std::fprintf(stderr, "sandstore fsck: %s; repairing on %s, then checking again\n", summary(report).c_str(),
                 listed(nodes).c_str());
    for (const auto& [node, why] : cluster.repair(nodes)) {
        std::fprintf(stderr, "sandstore fsck: %s could not repair everything: %s\n", node.c_str(),
                     one_line(why).c_str());
    }
}

}  // namespace

int fsck_command(int argc, char** argv) try {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec());
    if (parsed.exit_code) return finish(parsed);
    RunningCluster cluster(servers_from_flags(), client_options_from_flags().timeout_us);
    if (const std::string problem = cluster.look(); !problem.empty()) {
        std::fprintf(stderr, "sandstore fsck: %s\n", one_line(problem).c_str());
        return kIncomplete;
    }
    if (!cluster.exposure().empty()) {
        std::fprintf(stderr, "sandstore fsck: warning: %s\n", one_line(cluster.exposure()).c_str());
    }
    Client client(client_options_from_flags());
    const bool has_raised = FLAGS_repair && restore_protection(client) > 0;
    FsckOutcome outcome = look(cluster, has_raised ? kRestoredSettleUs : 0);
    if (FLAGS_repair && !outcome.report.nodes.empty()) {
        repair(cluster, outcome.report);
        outcome = look(cluster, 0);
    }
    outcome.pages = check_pages(client, cluster, outcome.report.silent, FLAGS_repair);
    if (outcome.report.problem.empty()) {
        outcome.protection = check_protection(client, cluster);
        outcome.objects = look_at_objects(outcome);
        outcome.indices = look_at_indices(client_options_from_flags(), FLAGS_drop_orphaned_shards);
    }
    // A replica may have been rebuilt during the check. If no node responds, the earlier status stands.
    if (!cluster.damaged_state().empty()) (void)cluster.look();
    outcome.pages.damaged.insert(cluster.damaged_state().begin(), cluster.damaged_state().end());
    if (FLAGS_json) {
        print_json(outcome);
    } else {
        print(outcome);
    }
    if (outcome.any()) return 1;
    return outcome.complete() ? 0 : kIncomplete;
} catch (const MissingCluster& missing) {
    std::fprintf(stderr, "sandstore fsck: %s\n", missing.what());
    return kIncomplete;
}

}  // namespace sandstore
