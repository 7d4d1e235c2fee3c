#include "apps/fsck/blob_ledger.h"

#include <string_view>

#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kLedgerBytesPerBlob = 160;  // In memory: its file, and a use with a short key.
// A name has no zero byte, so the records of one name are adjacent, and that of the file is the first.
constexpr std::string_view kFileMark("\0f", 2);
constexpr std::string_view kUseMark("\0u", 2);

ScratchOptions ledger_options(size_t blobs_in_memory_max) {
    return {.buffer_bytes = blobs_in_memory_max * kLedgerBytesPerBlob, .needs_disk = true};
}

std::string numbers_of(const BlobUse& use) {
    return big_endian(use.size) + big_endian(use.sequence);
}

BlobUse use_from(std::string_view name, std::string_view row, std::string_view numbers) {
    return {.name = std::string(name),
            .size = from_big_endian(numbers.substr(0, sizeof(uint64_t))),
            .row = std::string(row),
            .sequence = from_big_endian(numbers.substr(sizeof(uint64_t)))};
}

}  // namespace

BlobLedger::BlobLedger(size_t blobs_in_memory_max)
    : records_(ledger_options(blobs_in_memory_max)),
      suspects_(ledger_options(blobs_in_memory_max / 4)),
      unnamed_(ledger_options(blobs_in_memory_max / 4)) {}

void BlobLedger::add_file(const std::string& name, uint64_t size) {
    records_.put(str_cat(name, kFileMark), big_endian(size));
}

void BlobLedger::add_use(const BlobUse& use) {
    is_matched_ ? unnamed_.erase(use.name) : records_.put(str_cat(use.name, kUseMark, use.row), numbers_of(use));
}

void BlobLedger::add_suspect(const BlobUse& use) {
    suspects_.put(use.row + '\0' + '\0' + use.name, numbers_of(use));
}

void BlobLedger::match() {
    std::string file;  // The last one that was passed.
    uint64_t file_size = 0;
    bool is_named = true;
    const auto end_file = [&] {
        if (!is_named) unnamed_.put(file, "");
        has_unnamed_ = has_unnamed_ || !is_named;
    };
    records_.for_each([&](std::string_view key, const std::string& value) {
        const std::string_view name = key.substr(0, key.find('\0'));
        key.remove_prefix(name.size());
        if (key == kFileMark) {
            end_file();
            file = name;
            file_size = from_big_endian(value);
            is_named = false;
            return true;
        }
        const BlobUse use = use_from(name, key.substr(kUseMark.size()), value);
        is_named = is_named || name == file;
        if (!use.row.empty() && (name != file || file_size < use.size)) add_suspect(use);
        return true;
    });
    end_file();
    records_ = {};
    is_matched_ = true;
}

void BlobLedger::for_each_suspect(const std::function<void(const BlobUse&)>& visit) const {
    suspects_.for_each([&visit](std::string_view key, const std::string& value) {
        const size_t name_begin = key.rfind('\0') + 1;
        visit(use_from(key.substr(name_begin), key.substr(0, name_begin - 2), value));
        return true;
    });
}

void BlobLedger::for_each_unnamed(const std::function<void(const std::string& name)>& visit) const {
    unnamed_.for_each([&visit](const std::string& name, const std::string&) {
        visit(name);
        return true;
    });
}

}  // namespace sandstore
