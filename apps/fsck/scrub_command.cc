// sandstore scrub: whether the chunks, pages and search segments on a disk still match their checksums.
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>

#include "apps/common/commands.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/search_tools.h"
#include "apps/fsck/offline_replica.h"
#include "apps/fsck/page_check.h"
#include "apps/fsck/volume_check.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kScrubIncomplete = 3;

// Only pages and segments need the key. A former key is not accepted, because it would start a key rotation.
std::vector<FlagGroup> scrub_flags() {
    std::vector<std::string_view> flags = encryption_flags();
    std::erase_if(flags, [](std::string_view flag) { return !flag.starts_with("encryption_key"); });
    if (flags.empty()) return {};
    return {{"Encryption", std::move(flags)}};
}

const CommandSpec& scrub_spec() {
    static const CommandSpec kSpec = {
        .name = "scrub",
        .summary =
            "Verify the checksums of all chunks, metadata pages and search segments on a disk. Read-only; needs no "
            "running node, and no encryption key for chunks.",
        .usage = "sandstore scrub DIRECTORY",
        .groups = scrub_flags(),
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "DIRECTORY",
        .notes =
            "DIRECTORY is a node's --data-dir or one of its --chunk-dirs. The node may be running.\n"
            "Exit status: 0 intact, 1 damage found, 2 usage error, 3 some data could not be checked.",
    };
    return kSpec;
}

// Prints the findings, if the directory has search shards, and returns the exit status.
int scrub_segments(const std::string& directory) {
    std::set<std::string> replicas;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(directory, ignored)) {
        const std::string name = entry.path().filename();
        if (name.starts_with("group-") && std::filesystem::is_directory(entry.path() / "index", ignored)) {
            replicas.insert(name + "/index");
        }
    }
    if (replicas.empty()) return 0;
    if (search_tools() == nullptr) {
        std::puts(str_cat("Search segments were not checked: ", kBuiltWithoutSearch, ".").c_str());
        return kScrubIncomplete;
    }
    uint64_t files = 0, bytes = 0, damaged = 0;
    std::map<std::string, uint64_t> problems;  // With the number of replicas.
    for (const std::string& replica : replicas) {
        const SegmentReport report = search_tools()->check_segments(directory, replica);
        for (const std::string& finding : report.damaged) std::puts(finding.c_str());
        if (!report.problem.empty()) ++problems[report.problem];
        files += report.files;
        bytes += report.bytes;
        damaged += report.damaged.size();
    }
    for (const auto& [problem, count] : problems) std::puts(str_cat(count, " shards not checked: ", problem).c_str());
    std::puts(str_cat("Segment files: ", files, ", with ", format_bytes(bytes), ". Damaged: ", damaged, ".",
                      damaged > 0 ? " Run `sandstore fsck` to name their indices and have the replicas rebuilt." : "")
                  .c_str());
    return damaged > 0 ? 1 : problems.empty() ? 0 : kScrubIncomplete;
}

// Likewise for paged state.
int scrub_pages(const std::string& path) {
    const std::vector<uint32_t> groups = paged_groups(path);
    if (groups.empty()) return 0;
    OfflineDirectory directory;
    if (const std::string problem = directory.open_unlocked(path); !problem.empty()) {
        std::puts(str_cat("Metadata pages were not checked: ", problem).c_str());
        return kScrubIncomplete;
    }
    uint64_t bytes = 0, damaged = 0, skipped = 0;
    for (const uint32_t group : groups) {
        const std::string problem = thrown_by([&] {
            OfflineReplica replica(directory, group);
            const std::string damage = replica.find_damage();
            bytes += replica.snapshot().checkpoint().bytes();
            if (damage.empty()) return;
            ++damaged;
            print_loss(
                label_of(replica.group()),
                str_cat("damaged (", damage, "); ",
                        replica.is_only_replica() ? "`sandstore salvage` gives up the damaged part"
                                                  : "`sandstore fsck --repair` rebuilds it from another replica"));
            DamagedPages pages = replica.pages();
            if (replica.is_only_replica()) name_losses(pages, replica.group(), print_loss);
        });
        if (!problem.empty()) print_loss(str_cat("Raft group ", group, ": not checked"), problem);
        skipped += problem.empty() ? 0 : 1;
    }
    if (bytes > 0)
        std::puts(str_cat("Metadata pages: ", format_bytes(bytes), ". Damaged replicas: ", damaged, ".").c_str());
    return damaged > 0 ? 1 : skipped > 0 ? kScrubIncomplete : 0;
}

}  // namespace

int scrub_command(int argc, char** argv) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, scrub_spec());
    if (parsed.exit_code) return finish(parsed);
    const std::string& directory = parsed.positionals.front();
    std::error_code failed;
    std::map<uint32_t, std::string> volumes;
    uint64_t total = 0;
    for (const auto& entry : std::filesystem::directory_iterator(str_cat(directory, "/", kChunkDirectory), failed)) {
        const std::optional<VolumeFileName> name = parse_volume_file_name(entry.path().filename().string());
        std::error_code gone;
        const uint64_t bytes = entry.file_size(gone);
        if (!name || name->is_index || gone) continue;
        volumes[name->number] = entry.path();
        total += bytes;
    }
    if (failed) {
        std::fprintf(stderr, "sandstore scrub: no chunk store in %s: %s\n", directory.c_str(),
                     failed.message().c_str());
        return kScrubIncomplete;
    }
    std::string findings;
    uint64_t chunks = 0, bytes = 0, damaged = 0, skipped = 0, done = 0;
    {
        ProgressBar bar(directory, total);
        for (const auto& [number, path] : volumes) {
            const VolumeReport report =
                check_volume(directory, number, [&](uint64_t more) { bar.update(done += more); });
            if (!report.problem.empty()) str_append(&findings, path, ": not checked: ", report.problem, "\n");
            for (const VolumeIndexEntry& entry : report.damaged) {
                str_append(&findings, path, ": chunk ", to_string(entry.record.key), " at ", entry.offset,
                           " is damaged\n");
            }
            if (report.unfinished > 0) {
                str_append(&findings, path,
                           ": incomplete records that are not in the index: a write in progress, a crash, or damage\n");
            }
            chunks += report.chunks;
            bytes += report.bytes;
            damaged += report.damaged.size();
            skipped += report.problem.empty() && report.unfinished == 0 ? 0 : 1;
        }
    }
    std::puts(str_cat(findings, "Chunks: ", chunks, ", with ", format_bytes(bytes), ". Damaged: ", damaged, ".",
                      damaged > 0 ? " The node repairs them when its own scrub or a read reaches them." : "")
                  .c_str());
    const int segments = scrub_segments(directory);
    const int pages = scrub_pages(directory);
    return damaged > 0 || segments == 1 || pages == 1 ? 1 : skipped > 0 ? kScrubIncomplete : std::max(segments, pages);
}

}  // namespace sandstore
