#include "services/search/sources/file_classes.h"

#include <algorithm>
#include <charconv>

#include "actors/fs/acting_user.h"
#include "actors/fs/attribute_table.h"
#include "runtime/hex.h"

namespace sandstore::search {
namespace {

constexpr const char* kTooManyClasses = "*";
constexpr unsigned kReadFile = 4, kReadDirectory = 5;
constexpr size_t kClassPageEntries = 1000;
constexpr int kWalksPerRefreshMax = 3;
constexpr uint64_t kDropPauseMinUs = 500'000;
constexpr uint64_t kDropPauseFactor = 10;  // Times the duration of the last search for unused classes.

// A class is the text "RIGHTS UID GID MODE ACL", with the mode in octal and the ACL in hexadecimal.
struct ParsedClass {
    explicit ParsedClass(std::string_view text) {
        for (unsigned* number : {&rights, &uid, &gid, &mode}) {
            const size_t end = text.find(' ');
            if (end == text.npos) return;
            const char* first = &text.front();
            if (std::from_chars(first, first + end, *number, number == &mode ? 8 : 10).ptr != first + end) return;
            text.remove_prefix(end + 1);
        }
        acl = from_hex(text).value_or("");
        is_valid = true;
    }

    unsigned rights = 0;
    unsigned uid = 0;
    unsigned gid = 0;
    unsigned mode = 0;
    bool is_valid = false;
    std::string acl;
};

}  // namespace

bool may_read_class(const pb::Caller& caller, bool export_squashes, const std::string& file_class) {
    const ActingUser user(caller, export_squashes);
    const ParsedClass parsed(file_class);
    if (!parsed.is_valid) return user.is_root();
    return user.has_rights(parsed.rights, parsed.uid, parsed.gid, parsed.mode, &parsed.acl);
}

std::string describe_class(const std::string& file_class) {
    const ParsedClass parsed(file_class);
    if (!parsed.is_valid) return "too many different owners, modes and ACLs to check";
    return str_format("a %s with owner %u, group %u%s mode %04o%s", parsed.rights == kReadFile ? "file" : "directory",
                      parsed.uid, parsed.gid, parsed.acl.empty() ? " and" : ",", parsed.mode,
                      parsed.acl.empty() ? "" : " and an ACL");
}

Requirements FileClasses::classes() const {
    Requirements classes;
    for (const auto& example : examples_) classes.insert(example.first);
    return classes;
}

Task<> FileClasses::refresh(uint64_t timeout_us) {
    const uint64_t needed = wanted_ = started_ + 1;
    if (!refresher_ || refresher_->is_done()) refresher_.emplace(keep_refreshing());
    for (const Deadline deadline(router_, timeout_us); finished_ < needed;) {
        const bool is_in_time = co_await has_refreshed_.wait(deadline);
        if (!is_in_time) fail(503, "timeout_exception", "the permissions of its files are still being read; try again");
    }
    if (failure_) throw Error(*failure_);
}

Task<> FileClasses::keep_refreshing() {
    while (started_ < wanted_) {
        ++started_;
        try {
            co_await drop_unused();
            co_await follow_changes();
            failure_.reset();
        } catch (const cluster::Error& error) {
            failure_.emplace(503, "exception", error.what());
        }
        finished_ = started_;
        has_refreshed_.notify_all();
    }
}

// A walk can miss what is renamed while it runs, so the changes since its start follow it.
Task<> FileClasses::follow_changes() {
    for (int walks = 0;; ++walks) {
        SourceChanges changes = co_await reader_.poll();
        if (changes.is_lost || needs_walk_) {
            needs_walk_ = true;
            if (walks == kWalksPerRefreshMax)
                cluster::fail(cluster::kUnavailable, "its files change too fast to be checked");
            co_await walk_all();
            continue;
        }
        if (changes.keys.empty() && changes.inodes.empty()) break;
        may_have_unused_ = needs_walk_ = true;  // A failure from here on loses the changes.
        std::vector<SourceEntry> entries = co_await reader_.look_up(std::move(changes.keys));
        for (const SourceEntry& entry : entries) {
            if (entry.is_directory()) co_await add_tree(entry.key, &examples_);
        }
        co_await add(std::move(entries), &examples_);
        entries = co_await reader_.look_up_inodes(std::move(changes.inodes));
        co_await add(std::move(entries), &examples_);
        needs_walk_ = false;
        break;
    }
}

Task<> FileClasses::drop_unused() {
    const uint64_t start_us = router_.now_us();
    if (!may_have_unused_ || needs_walk_ || examples_.empty() || start_us < next_drop_us_) co_return;
    std::vector<std::string> keys;
    keys.reserve(examples_.size());
    for (const auto& example : examples_) keys.push_back(example.second);
    Examples confirmed;
    std::vector<SourceEntry> entries = co_await reader_.look_up(std::move(keys));
    co_await add(std::move(entries), &confirmed);
    if (confirmed != examples_) co_await walk_all();
    may_have_unused_ = false;
    next_drop_us_ = router_.now_us() + std::max(kDropPauseMinUs, kDropPauseFactor * (router_.now_us() - start_us));
}

Task<> FileClasses::walk_all() {
    Examples found;
    std::vector<SourceEntry> top = co_await reader_.look_up(std::vector<std::string>(1));
    co_await add(std::move(top), &found);
    co_await add_tree("", &found);
    examples_ = std::move(found);
    needs_walk_ = false;
}

Task<> FileClasses::add_tree(std::string below, Examples* examples) {
    std::string after;
    do {
        SourcePage page = co_await reader_.list(below, after, kClassPageEntries);
        after = std::move(page.last);
        co_await add(std::move(page.entries), examples);
    } while (!after.empty());
}

Task<> FileClasses::add(std::vector<SourceEntry> entries, Examples* examples) {
    for (SourceEntry& entry : entries) {
        std::string file_class = co_await class_of(entry.attributes);
        if (file_class.empty() || examples->contains(file_class) || examples->contains(kTooManyClasses)) continue;
        size_t bytes = file_class.size();
        for (const auto& example : *examples) bytes += example.first.size();
        if (bytes > kBytesMax) file_class = kTooManyClasses;
        examples->emplace(std::move(file_class), std::move(entry.key));
    }
}

// Returns an empty string if everyone may read the entry.
Task<std::string> FileClasses::class_of(const pb::Attributes& attributes) {
    const unsigned rights = attributes.type() == pb::FILE_TYPE_DIRECTORY ? kReadDirectory : kReadFile;
    const unsigned mode = attributes.mode() & 0777;
    std::string acl;
    if (attributes.extended())
        acl = co_await reader_.attribute(attributes.inode(), std::string(AttributeTable::kAccessAcl));
    if (acl.empty() && (mode & rights * 0111) == rights * 0111) co_return "";
    co_return str_format("%u %u %u %o ", rights, attributes.uid(), attributes.gid(), mode) + to_hex(acl);
}

}  // namespace sandstore::search
