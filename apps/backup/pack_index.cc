#include "apps/backup/pack_index.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <stdexcept>

#include "actors/log/little_endian.h"
#include "apps/backup/damage_notes.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kIndexFilesMax = 8;
constexpr size_t kSlotFieldBytes = sizeof(uint32_t);

}  // namespace

PackIndex::PackIndex(BackupStorage& storage, const BackupCipher* cipher) : storage_(storage), cipher_(cipher) {
    const auto add_pack = [this](const std::string& file, uint64_t bytes) {
        if (file.ends_with(".pack") || file.ends_with(".pack.tmp")) packs_[number_of(file)] = {file, bytes};
    };
    const auto add_index = [this](const std::string& file, uint64_t) {
        if (file.ends_with(".index") || file.ends_with(".index.tmp")) files_.push_back(file);
    };
    require_success(storage.list("packs", add_pack), storage, "packs");
    require_success(storage.list("index", add_index), storage, "index");
    for (const std::string& file : files_) {
        if (file.ends_with(".tmp")) continue;
        RecordFileReader reader(storage, file, {file}, cipher);
        const std::string problem =
            reader.read_all([this](const pb::BackupRecord& record) { learn(record.pack()).is_indexed = true; });
        // A concurrent writer may have merged it into another file.
        if (!problem.empty() && !reader.is_missing())
            problems_.push_back(str_cat(storage.address_of(file), ": ", problem));
    }
    for (const Pack& pack : packs_) {
        if (const auto contents = pack.is_indexed ? std::nullopt : read_contents(pack.file)) learn(*contents);
    }
}

size_t PackIndex::number_of(const std::string& file) {
    const auto [at, is_unknown] = numbers_.emplace(file, packs_.size());
    if (is_unknown) packs_.push_back({.file = file, .is_gone = true});
    return at->second;
}

PackIndex::Pack& PackIndex::learn(const pb::BackupPack& contents) {
    const size_t number = number_of(contents.file());
    Pack& pack = packs_[number];
    if (pack.expected_bytes != 0) return pack;
    contents_.put(pack.file, contents);
    pack.expected_bytes = contents.data_offset();
    for (const pb::BackupChunk& chunk : contents.chunks()) {
        const std::string identity = identity_of(chunk);
        std::string slots = slots_.find(identity).value_or("");
        for (const uint64_t field : {uint64_t{number}, pack.expected_bytes, uint64_t{chunk.crc32c()}})
            append_integer<uint32_t>(&slots, static_cast<uint32_t>(field));
        slots_.put(identity, slots);
        pack.expected_bytes += BackupChunkFormat(cipher_).stored_bytes(chunk);
    }
    return pack;
}

std::vector<PackIndex::Slot> PackIndex::find(const pb::BackupChunk& chunk) const {
    const std::string slots = slots_.find(identity_of(chunk)).value_or("");
    const auto field = [&slots](size_t i) { return get_integer<uint32_t>(&slots[i * kSlotFieldBytes]); };
    std::vector<Slot> found;
    for (size_t i = 0; i < slots.size() / kSlotFieldBytes; i += 3)
        found.push_back({&packs_.at(field(i)), field(i + 1), field(i + 2)});
    return found;
}

std::optional<pb::BackupPack> PackIndex::read_contents(const std::string& file) const {
    RecordFileReader reader(storage_, file, {file}, cipher_);
    pb::BackupRecord record;
    if (!reader.next(&record).empty() || record.pack().file() != file) return std::nullopt;
    record.mutable_pack()->set_data_offset(reader.offset());
    return std::move(*record.mutable_pack());
}

void PackIndex::write_pack(pb::BackupPack contents, const Payload& chunks) {
    pb::BackupRecord record;
    pb::BackupPack& table = *record.mutable_pack() = std::move(contents);
    table.set_file(random_file_name("packs", ".pack"));
    Payload bytes(encode_backup_record(record, table.file(), 0, cipher_));
    table.set_data_offset(bytes.size());
    bytes.append(chunks);
    require_success(storage_.write(table.file(), bytes), storage_, table.file());
    packs_[number_of(table.file())] = {.file = table.file(), .bytes = bytes.size(), .is_new = true};
    const uint64_t expected_bytes = learn(table).expected_bytes;
    SANDSTORE_CHECK(expected_bytes == bytes.size(), table.file(), " has ", bytes.size(), " bytes, not ",
                    expected_bytes);
}

void PackIndex::save(bool may_merge) {
    const bool merges = may_merge && (files_.size() >= kIndexFilesMax || !problems_.empty() ||
                                      std::ranges::any_of(packs_, &Pack::is_gone));
    const std::vector<std::string> replaced = merges ? std::exchange(files_, {}) : std::vector<std::string>();
    std::optional<RecordFileWriter> writer;
    for (Pack& pack : packs_) {
        if (pack.is_gone || pack.expected_bytes == 0 || (pack.is_indexed && !merges)) continue;
        if (!writer)
            writer.emplace(storage_, std::vector{files_.emplace_back(random_file_name("index", ".index"))}, cipher_);
        pb::BackupRecord record;
        *record.mutable_pack() = contents_of(pack);
        writer->add(record);
        pack.is_indexed = true;
    }
    if (std::string error; writer && !writer->finish(&error)) throw std::runtime_error(error);
    for (const std::string& file : replaced) require_success(storage_.remove(file), storage_, file);
}

}  // namespace sandstore
