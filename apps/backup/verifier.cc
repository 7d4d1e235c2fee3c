#include "apps/backup/verifier.h"

#include <charconv>
#include <cstdio>
#include <random>

#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/chunk_queue.h"
#include "apps/common/files.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/async/scope_exit.h"
#include "runtime/crc32c.h"
#include "runtime/one_line.h"

namespace sandstore {
namespace {

constexpr const char* kNextShareNote = "backups/next-share";
constexpr uint64_t kNextShareBytesMax = 16;

std::string verified_key_of(const pb::BackupChunk& chunk) {
    return identity_of(chunk) + big_endian(chunk.crc32c());
}

}  // namespace

VerifiedShare VerifiedShare::next_in(BackupStorage& storage, uint32_t percent) {
    uint32_t first = std::random_device()();
    if (BackupStorage::Range note; percent < kAll && storage.read(kNextShareNote, 0, kNextShareBytesMax, &note) == 0)
        std::from_chars(note.bytes.data(), note.bytes.data() + note.bytes.size(), first);
    return {first % kAll, percent};
}

void VerifiedShare::complete_in(BackupStorage& storage) const {
    if (percent == kAll) return;
    try {
        require_success(storage.write_note(kNextShareNote, str_cat((first + percent) % kAll, "\n")), storage,
                        kNextShareNote);
    } catch (const std::runtime_error& why) {
        backup_says(str_cat("warning: the next run cannot continue after this share: ", why.what()));
    }
}

bool VerifiedShare::has(std::string_view file) const {
    return (crc32c(file) % kAll + kAll - first) % kAll < percent;
}

bool Verifier::tell(const std::string& id, const std::string& what) {
    Json::Value& line = problems_.append(Json::Value());
    line["backup"] = id;
    line["problem"] = what;
    if (!FLAGS_json) std::puts(str_cat(id, id.empty() ? "" : ": ", what).c_str());
    return false;
}

bool Verifier::tell_loss(const std::string& id, const std::string& what) {
    has_losses_ = true;
    return tell(id, what);
}

bool Verifier::verify_all(const std::vector<std::string>& ids) {
    const ScopeExit record([this] { directory_.record_damage(); });
    bool is_good = true;
    bool can_record = true;
    for (const std::string& id : ids) {
        const bool is_intact = verify(id);
        is_good &= is_intact;
        if (can_record) directory_.record_damage();
        can_record = !directory_.chunks().damage().has_unsaved();
        if (interrupted()) return false;
        if (is_intact && !FLAGS_json) std::printf("%s: good\n", id.c_str());
    }
    return verify_shared_files() && is_good;
}

bool Verifier::verify(const std::string& id) {
    const size_t before = problems_.size();
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory_.read_manifest(id, &error);
    if (manifest == nullptr) return tell_loss(id, error);
    BackupChunks chunks;
    if (!manifest->read_chunks(&chunks)) return tell_loss(id, manifest->problem());
    const pb::BackupHeader& header = manifest->header();
    if (header.backup_id() != id) return tell(id, "the manifest belongs to another backup");
    report_omissions(header);
    check_new_chunks(id, chunks, header.chunk_bytes());
    if (interrupted()) return false;
    report_losses(id, chunks, *manifest);
    if (!manifest->problem().empty()) return tell_loss(id, manifest->problem());
    if (header.format() >= kBackupFormatWithPacks) {
        for (const std::string& problem : directory_.check_copies(id))
            tell(id, problem + "; its other copy has what it lacks");
    }
    return problems_.size() == before;
}

void Verifier::check_new_chunks(const std::string& id, const BackupChunks& chunks, uint64_t total_bytes) {
    StoredChunks& stored = directory_.chunks();
    ProgressBar bar(id, total_bytes);
    ChunkQueue queue(stored);
    std::deque<std::pair<std::string, uint64_t>> queued;  // Keys, and the progress that each stands for.
    uint64_t passed_bytes = 0;
    for (size_t next = 0; (next < chunks.size() || !queued.empty()) && !interrupted();) {
        if (next == chunks.size() || queued.size() == ChunkQueue::kLookAhead) {
            Payload bytes;
            if (const std::string problem = queue.pop(&bytes); !problem.empty())
                damaged_.put(queued.front().first, problem);
            has_damaged_chunks_ = has_damaged_chunks_ || damaged_.contains(queued.front().first);
            has_losses_ |= bytes.empty();
            if (bytes.empty()) lost_.put(queued.front().first);
            bar.update(queued.front().second);
            queued.pop_front();
            continue;
        }
        const pb::BackupChunk chunk = chunks[next++];
        const std::string key = verified_key_of(chunk);
        passed_bytes += chunk.length();
        if (checked_.contains(key)) continue;
        checked_.put(key);
        const StoredChunks::Location location = stored.locate(chunk).front();
        if (!share_.has(location.file) && !stored.is_in_doubt(chunk)) continue;
        if (location.is_packed) read_packs_.insert(location.file);
        bytes_ += chunk.length();
        queue.push(chunk);
        queued.emplace_back(key, passed_bytes);
    }
}

void Verifier::report_losses(const std::string& id, const BackupChunks& chunks, ManifestReader& manifest) {
    std::set<std::string> told;
    std::vector<bool> is_lost(chunks.size());
    for (size_t i = 0; has_damaged_chunks_ && i < chunks.size(); ++i) {
        const std::string key = verified_key_of(chunks[i]);
        if (const std::optional<std::string> problem = damaged_.find(key); problem && told.insert(*problem).second)
            tell(id, *problem);
        is_lost[i] = lost_.contains(key);
    }
    const auto lost_of = [&is_lost](const pb::BackupEntry& entry) {
        uint64_t lost = 0;
        for (const pb::BackupExtent& extent : entry.extents()) lost += is_lost.at(extent.chunk()) ? extent.length() : 0;
        return lost;
    };
    for (const pb::BackupEntry& table : manifest.tables()) {
        const char* what = table.name().starts_with(kIndexEntryPrefix) ? "documents" : "rows";
        if (lost_of(table) > 0) tell(id, str_cat(label_of_entry(table.name()), ": ", what, " are lost"));
    }
    for (pb::BackupEntry entry; manifest.next(&entry);) {
        if (const uint64_t lost = lost_of(entry))
            tell(id, str_cat(one_line(manifest.path_of(entry)), ": ", lost, " of ", entry.size(), " bytes are lost"));
    }
}

bool Verifier::verify_shared_files() {
    StoredChunks& stored = directory_.chunks();
    std::vector<std::string> problems = stored.index().problems();
    problems.push_back(directory_.description_problem());
    for (const PackIndex::Pack& pack : stored.index().packs()) {
        if (!pack.is_gone && read_packs_.contains(pack.file)) problems.push_back(stored.check_table(pack));
    }
    std::erase(problems, "");
    for (const std::string& problem : problems) tell("", problem);
    return problems.empty();
}

}  // namespace sandstore
