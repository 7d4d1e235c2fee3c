#include "apps/copy/external_sorter.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "apps/common/files.h"
#include "runtime/flags.h"

namespace sandstore {
namespace {

constexpr size_t kRunBufferBytes = 4096;
constexpr const char* kSorterFile = "temporary file for listings (see TMPDIR)";

// /var/tmp comes before /tmp, which is often in memory.
FILE* open_unnamed_file() {
    for (std::string path : {process_environment()["TMPDIR"], std::string("/var/tmp"), std::string("/tmp")}) {
        const int descriptor = path.empty() ? -1 : ::mkstemp(path.append("/sandstore-XXXXXX").data());
        if (descriptor < 0) continue;
        ::unlink(path.c_str());
        return ::fdopen(descriptor, "w+");
    }
    return nullptr;
}

uint32_t size_prefix_of(std::string_view bytes) {
    uint32_t size = 0;
    SANDSTORE_CHECK(bytes.size() >= sizeof size, "a record ends after ", bytes.size(), " bytes");
    std::memcpy(&size, bytes.data(), sizeof size);
    return size;
}

}  // namespace

bool path_less(std::string_view one, std::string_view other) {
    const auto rank = [](char c) { return c == '/' ? -1 : static_cast<unsigned char>(c); };
    const auto [left, right] = std::mismatch(one.begin(), one.end(), other.begin(), other.end());
    return right != other.end() && (left == one.end() || rank(*left) < rank(*right));
}

void append_sized(std::string_view text, std::string* bytes) {
    const auto size = static_cast<uint32_t>(text.size());
    bytes->append(reinterpret_cast<const char*>(&size), sizeof size).append(text);
}

std::string_view take_sized(std::string_view* bytes) {
    const std::string_view text = bytes->substr(sizeof(uint32_t), size_prefix_of(*bytes));
    bytes->remove_prefix(sizeof(uint32_t) + text.size());
    return text;
}

void append_tree_entry(const TreeEntry& entry, std::string* bytes) {
    const EntryFacts& facts = entry;
    append_sized({reinterpret_cast<const char*>(&facts), entry.exists() ? sizeof facts : 0}, bytes);
    append_sized(entry.etag, bytes);
}

TreeEntry take_tree_entry(std::string_view* bytes) {
    EntryFacts facts;
    take_sized(bytes).copy(reinterpret_cast<char*>(&facts), sizeof facts);
    return {facts, std::string(take_sized(bytes))};
}

void ExternalSorter::add(std::string_view key, std::string_view value) {
    added_.emplace_back(key, value);
    added_bytes_ += key.size() + value.size();
    if (added_bytes_ >= run_bytes_) end_run(true);
}

void ExternalSorter::finish() {
    end_run(file_ != nullptr);
    added_.shrink_to_fit();
}

void ExternalSorter::pop() {
    std::ranges::pop_heap(runs_, is_later);
    if (!advance(*runs_.back())) return runs_.pop_back();
    std::ranges::push_heap(runs_, is_later);
}

bool ExternalSorter::is_later(const std::unique_ptr<Run>& one, const std::unique_ptr<Run>& other) {
    return path_less(other->key, one->key);
}

void ExternalSorter::end_run(bool spills) {
    std::ranges::sort(added_, [](const auto& one, const auto& other) { return path_less(one.first, other.first); });
    std::string bytes;
    for (const auto& [key, value] : added_) {
        std::string record;
        append_sized(key, &record);
        append_sized(record.append(value), &bytes);
    }
    added_.clear();
    added_bytes_ = 0;
    if (spills && !file_) file_.reset(open_unnamed_file());
    auto run = std::make_unique<Run>();
    if (file_) {
        if (const int error = write_all(fileno(file_.get()), bytes)) throw PathError(kSorterFile, strerror(error));
        run->offset = file_bytes_;
        run->end = file_bytes_ += bytes.size();
    } else {
        run->unread = run->buffer = std::move(bytes);
    }
    if (!advance(*run)) return;
    runs_.push_back(std::move(run));
    std::ranges::push_heap(runs_, is_later);
}

void ExternalSorter::fill(Run& run, size_t bytes) {
    if (run.unread.size() >= bytes) return;
    run.offset -= run.unread.size();
    run.buffer.resize(std::min<uint64_t>(std::max(bytes, kRunBufferBytes), run.end - run.offset));
    const auto offset = static_cast<off_t>(run.offset);
    if (::pread(fileno(file_.get()), run.buffer.data(), run.buffer.size(), offset) != std::ssize(run.buffer))
        throw PathError(kSorterFile, "cannot be read");
    run.offset += run.buffer.size();
    run.unread = run.buffer;
}

bool ExternalSorter::advance(Run& run) {
    if (run.unread.empty() && run.offset == run.end) return false;
    fill(run, sizeof(uint32_t));
    fill(run, sizeof(uint32_t) + size_prefix_of(run.unread));
    run.value = take_sized(&run.unread);
    run.key = take_sized(&run.value);
    return true;
}

}  // namespace sandstore
