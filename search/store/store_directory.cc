#include "search/store/store_directory.h"

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {

std::string FileRecord::name() const {
    return str_cat(number, kind == Kind::kSegment ? ".seg" : ".del");
}

std::optional<FileRecord> FileRecord::of_name(std::string_view name) {
    const std::optional<int64_t> number = parse_int64(name.substr(0, name.find('.')));
    if (!number || *number <= 0 || *number > INT64_MAX / 2) return std::nullopt;
    const FileRecord record{name.ends_with(".seg") ? Kind::kSegment : Kind::kDeletes, static_cast<uint64_t>(*number)};
    return record.name() == name ? std::optional(record) : std::nullopt;
}

std::string StoreDirectory::path_of(std::string_view name) const {
    return str_cat(path_, "/", name);
}

SharedLock StoreDirectory::enter() {
    // The first check keeps a stream of failing calls from starving abandon().
    if (!is_abandoned_) {
        SharedLock lock(calls_mutex_);
        if (!is_abandoned_) return lock;
    }
    fail(503, "already_closed_exception", "the shard replica in ", path_, " has been closed");
}

void StoreDirectory::create() {
    if (is_created_) return;
    files_.make_directory(path_);
    is_created_ = true;
}

std::vector<FileSystem::Entry> StoreDirectory::list() {
    const auto lock = enter();
    return files_.list(path_);
}

std::string StoreDirectory::read(std::string_view name, uint64_t offset, uint64_t length) {
    const auto lock = enter();
    std::string bytes = files_.read(path_of(name), offset, length);
    if (bytes.size() != length) corrupt("the file ", path_of(name), " is truncated before byte ", offset + length);
    return bytes;
}

void StoreDirectory::write(std::string_view name, uint64_t offset, std::string_view bytes) {
    const auto lock = enter();
    create();
    files_.write(path_of(name), offset, bytes);
}

void StoreDirectory::sync(std::string_view name) {
    const auto lock = enter();
    files_.sync(path_of(name));
}

void StoreDirectory::replace(std::string_view name, std::string_view bytes) {
    const auto lock = enter();
    create();
    files_.replace(path_of(name), bytes);
}

void StoreDirectory::remove(std::string_view name) {
    const auto lock = enter();
    files_.remove(path_of(name));
}

std::shared_ptr<void> StoreDirectory::reserve(uint64_t bytes) {
    const auto call = enter();
    return files_.reserve(bytes);
}

void StoreDirectory::mark_unused(std::string name) {
    const MutexLock lock(unused_mutex_);
    unused_.push_back(std::move(name));
}

bool StoreDirectory::has_unused() const {
    const MutexLock lock(unused_mutex_);
    return !unused_.empty();
}

void StoreDirectory::remove_unused() {
    std::vector<std::string> names;
    {
        const MutexLock lock(unused_mutex_);
        names.swap(unused_);
    }
    for (const std::string& name : names) {
        try {
            remove(name);
        } catch (const Error&) {
            continue;
        }
    }
}

void StoreDirectory::abandon() {
    is_abandoned_ = true;
    const ExclusiveLock wait_for_calls(calls_mutex_);
}

}  // namespace sandstore::search
