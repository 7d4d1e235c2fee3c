#include "services/search/sources/file_classes.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "actors/fs/acting_user.h"
#include "actors/state/change_feed.h"
#include "runtime/hex.h"

namespace sandstore::search {
namespace {

constexpr const char* kTooManyClasses = "*";
constexpr size_t kListingsAtOnce = 64;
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

void add_example(const std::string& file_class, const std::string& key, std::map<std::string, std::string>* examples) {
    if (examples->contains(kTooManyClasses) || examples->contains(file_class)) return;
    size_t bytes = file_class.size();
    for (const auto& example : *examples) bytes += example.first.size();
    examples->emplace(bytes > FileClasses::kBytesMax ? kTooManyClasses : file_class, key);
}

}  // namespace

bool may_read_class(const pb::Caller& caller, bool export_squashes, const std::string& file_class) {
    const ActingUser user(caller, export_squashes);
    const ParsedClass parsed(file_class);
    if (!parsed.is_valid) return user.is_root();
    return user.has_rights(parsed.rights, parsed.uid, parsed.gid, parsed.mode, &parsed.acl);
}

Requirements FileClasses::classes() const {
    Requirements classes;
    for (const auto& example : examples_) classes.insert(example.first);
    return classes;
}

bool FileClasses::has_class(const std::function<bool(const std::string&)>& matches) const {
    return std::ranges::any_of(examples_, matches, &Examples::value_type::first);
}

Task<> FileClasses::await_unused_dropped(uint64_t timeout_us) {
    if (dropper_ && !dropper_->is_done()) co_await has_dropped_.wait(Deadline(router_, timeout_us));
}

Task<> FileClasses::refresh(uint64_t timeout_us) {
    asked_us_ = router_.now_us();
    const uint64_t needed = wanted_ = started_ + 1;
    if (!refresher_ || refresher_->is_done()) refresher_.emplace(keep_refreshing());
    if (!follower_ || follower_->is_done()) follower_.emplace(keep_following());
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
            co_await follow_changes();
            const bool is_dropping = dropper_ && !dropper_->is_done();
            if (may_have_unused_ && !is_dropping && !examples_.empty() && router_.now_us() >= next_drop_us_)
                dropper_.emplace(drop_unused());
            failure_.reset();
        } catch (const cluster::Error& error) {
            failure_.emplace(503, "exception", error.what());
        }
        finished_ = started_;
        has_refreshed_.notify_all();
    }
}

// The cluster records changes only for a while after the last poll.
Task<> FileClasses::keep_following() {
    while (router_.now_us() < asked_us_ + kFollowsForUs) {
        co_await router_.sleep(kChangeFeedUs / 3);
        if (router_.now_us() < asked_us_ + kChangeFeedUs / 3 || !refresher_->is_done()) continue;
        wanted_ = started_ + 1;
        refresher_.emplace(keep_refreshing());
    }
}

// A walk can miss what is renamed while it runs, so the changes since its start follow it.
Task<> FileClasses::follow_changes() {
    for (int walks = 0;; ++walks) {
        SourceChanges changes = co_await reader_.poll();
        if (!changes.is_lost && !needs_walk_)
            co_await add_changes(std::move(changes));
        else
            needs_walk_ = true;
        if (!needs_walk_) break;
        if (walks == kWalksPerRefreshMax)
            cluster::fail(cluster::kUnavailable, "its files change too fast to be checked");
        co_await walk_all();
    }
}

// It leaves `needs_walk_` set if it has lost a change.
Task<> FileClasses::add_changes(SourceChanges changes) {
    if (changes.keys.empty() && changes.inodes.empty()) co_return;
    may_have_unused_ = needs_walk_ = true;
    summary_.note_changes(changes, reader_.position());
    std::vector<SourceEntry> entries = co_await reader_.look_up(std::move(changes.keys));
    for (const SourceEntry& entry : entries) {
        if (entry.is_directory()) co_await add_tree(entry.key, nullptr);
    }
    co_await add(std::move(entries), nullptr);
    entries = co_await reader_.look_up_inodes(std::move(changes.inodes));
    bool is_lost = false;
    std::vector<std::string> directories;
    for (const SourceEntry& entry : entries) {
        std::optional<std::string> key;
        if (entry.is_directory()) key = co_await reader_.key_of_directory(entry.attributes.inode(), &is_lost);
        if (key) directories.push_back(std::move(*key));
    }
    co_await add(std::move(entries), nullptr);
    entries = co_await reader_.look_up(std::move(directories));
    co_await add(std::move(entries), nullptr);
    co_await bound_directories();
    needs_walk_ = is_lost;
}

Task<> FileClasses::bound_directories() {
    while (true) {
        const std::vector<SourceEntry> directories = summary_.take_unbounded(kListingsAtOnce);
        if (directories.empty()) co_return;
        std::vector<Task<std::string>> names;
        names.reserve(directories.size());
        for (const SourceEntry& directory : directories) names.push_back(reader_.name_after(directory));
        for (size_t at = 0; at < directories.size(); ++at) {
            const std::string name = co_await names[at];
            summary_.set_next(directories[at].key, name);
        }
    }
}

// The walk runs beside the refreshes, which add to its result what it may miss.
Task<> FileClasses::drop_unused() {
    const uint64_t start_us = router_.now_us();
    may_have_unused_ = false;
    std::vector<std::string> keys;
    keys.reserve(examples_.size());
    for (const auto& example : examples_) keys.push_back(example.second);
    const Examples before = examples_;
    try {
        Examples confirmed;
        std::vector<SourceEntry> entries = co_await reader_.look_up(std::move(keys));
        co_await add(std::move(entries), &confirmed);
        if (confirmed != before) {
            co_await add_tree("", &in_use_.emplace());
            co_await refresh(Deadline::kNever);
            examples_ = std::move(in_use_.value());
        }
    } catch (const std::exception&) {
        may_have_unused_ = true;
    }
    in_use_.reset();
    next_drop_us_ = router_.now_us() + std::max(kDropPauseMinUs, kDropPauseFactor * (router_.now_us() - start_us));
    has_dropped_.notify_all();
}

Task<> FileClasses::walk_all() {
    dropper_.reset();
    has_dropped_.notify_all();
    summary_.restart(reader_.position());
    in_use_.emplace();
    co_await add_tree("", nullptr);
    co_await bound_directories();
    examples_ = std::exchange(in_use_, std::nullopt).value();
    needs_walk_ = false;
}

Task<> FileClasses::add_tree(std::string below, Examples* examples) {
    if (below.empty()) {
        std::vector<SourceEntry> top = co_await reader_.look_up(std::vector<std::string>(1));
        co_await add(std::move(top), examples);
    }
    std::string after;
    do {
        SourcePage page = co_await reader_.list(below, after, kClassPageEntries);
        after = std::move(page.last);
        co_await add(std::move(page.entries), examples);
    } while (!after.empty());
}

Task<> FileClasses::add(std::vector<SourceEntry> entries, Examples* examples) {
    for (const SourceEntry& entry : entries) {
        Protection protection = Protection::of(entry.attributes, "");
        if (entry.attributes.extended()) protection = co_await reader_.protection_of(entry.attributes);
        if (examples == nullptr) summary_.note(entry, protection);
        const uint32_t rights = entry.is_directory() ? kRightsToList : kRightsToRead;
        if (protection.allows_everyone(rights)) continue;
        const std::string file_class =
            str_format("%u %u %u %o ", rights, protection.uid, protection.gid, protection.mode) +
            to_hex(protection.acl);
        add_example(file_class, entry.key, examples != nullptr ? examples : &examples_);
        if (examples == nullptr && in_use_) add_example(file_class, entry.key, &*in_use_);
    }
}

}  // namespace sandstore::search
