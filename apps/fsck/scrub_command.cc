// sandstore scrub: whether the chunks on a disk still match their checksums.
#include <cstdio>
#include <filesystem>
#include <map>

#include "apps/common/commands.h"
#include "apps/fsck/volume_check.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kScrubIncomplete = 3;

const CommandSpec& scrub_spec() {
    static const CommandSpec kSpec = {
        .name = "scrub",
        .summary =
            "Reads all chunks of a disk and compares them with their checksums. Needs no node and no key, and changes "
            "nothing.",
        .usage = "sandstore scrub DIRECTORY",
        .positionals_min = 1,
        .positionals_max = 1,
        .positionals_name = "DIRECTORY",
        .notes =
            "DIRECTORY is a node's --data-dir, or one of its --chunk-dirs. The node may run. Exit status: 0 when all "
            "is intact, 1 "
            "when something is damaged, 2 for a wrong command line, 3 when not all could be looked at.",
    };
    return kSpec;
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
        std::fprintf(stderr, "sandstore scrub: no chunks of a node in %s: %s\n", directory.c_str(),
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
                str_append(
                    &findings, path,
                    ": records that its index does not know are not whole: a write under way, a crash, or damage\n");
            }
            chunks += report.chunks;
            bytes += report.bytes;
            damaged += report.damaged.size();
            skipped += report.problem.empty() && report.unfinished == 0 ? 0 : 1;
        }
    }
    std::puts(str_cat(findings, "Chunks: ", chunks, ", with ", format_bytes(bytes), ". Damaged: ", damaged, ".",
                      damaged > 0 ? " Their node mends them when its own scrub, or a reader, comes to them." : "")
                  .c_str());
    return damaged > 0 ? 1 : skipped > 0 ? kScrubIncomplete : 0;
}

}  // namespace sandstore
