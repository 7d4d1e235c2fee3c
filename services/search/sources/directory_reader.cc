#include "services/search/sources/directory_reader.h"

#include <algorithm>
#include <map>

#include <charconv>
#include "actors/fs/attribute_table.h"
#include "actors/fs/trash.h"
#include "actors/objects/object_keys.h"
#include "actors/state/change_feed.h"
#include "net/tls/signer.h"
#include "runtime/text.h"
#include "search/base/values.h"
#include "services/search/sources/file_selection.h"

namespace sandstore::search {
namespace {

constexpr size_t kFileQueriesAtOnce = 64;
constexpr size_t kFileTagsMax = 64;
constexpr std::string_view kTagAttributes = "user.";

using PendingEntries = std::vector<Task<std::optional<SourceEntry>>>;

std::string_view name_in_key(std::string_view key) {
    return key.substr(key.rfind(kKeySeparator) + 1);
}

std::string child_key(std::string_view parent, std::string_view name) {
    return parent.empty() ? std::string(name) : str_cat(parent, kKeySeparator, name);
}

// A concurrent change has removed or replaced what a request named.
bool is_gone(const pb::Status& status) {
    const pb::StatusCode code = status.code();
    return code == pb::STATUS_ENOENT || code == pb::STATUS_ESTALE || code == pb::STATUS_ENODATA;
}

bool is_source_entry(const pb::Attributes& attributes) {
    return attributes.type() == pb::FILE_TYPE_REGULAR || attributes.type() == pb::FILE_TYPE_DIRECTORY;
}

SourceEntry file_entry(uint64_t parent, std::string key, const pb::Attributes& file) {
    std::string stamp = str_cat(file.inode(), " ", file.size(), " ", file.modify_time_us(), " ", file.change_time_us(),
                                " ", file.uid(), " ", file.gid(), " ", file.mode());
    return {std::move(key), std::move(stamp), parent, file};
}

void set_place(pb::At* at, uint64_t inode, std::string_view name) {
    at->set_inode(inode);
    at->set_path(std::string(name));
    at->set_no_follow(true);
}

Task<> collect_entries(PendingEntries* pending, std::vector<SourceEntry>* entries) {
    for (const auto& task : *pending) {
        std::optional<SourceEntry> entry = co_await task;
        if (entry) entries->push_back(std::move(*entry));
    }
    pending->clear();
}

}  // namespace

pb::Attributes attributes_in_stamp(std::string_view stamp) {
    constexpr size_t kStampFields = 7;
    std::vector<uint64_t> numbers;
    for (const std::string& text : split_list(stamp, ' '))
        std::from_chars(text.data(), text.data() + text.size(), numbers.emplace_back());
    pb::Attributes file;
    if (numbers.size() != kStampFields) return file;
    file.set_inode(numbers[0]);
    file.set_size(numbers[1]);
    file.set_modify_time_us(numbers[2]);
    file.set_change_time_us(numbers[3]);
    file.set_uid(numbers[4]);
    file.set_gid(numbers[5]);
    file.set_mode(numbers[6]);
    return file;
}

// One directory on the path of a walk.
struct DirectoryReader::Level {
    uint64_t inode = 0;
    std::string key;
    std::string after = {};  // The last name that was visited.
    pb::QueryResult page = {};
    int next = 0;
    bool has_more = true;
};

// Asks the client's actor directly, because the Router would throw for all statuses but one. poll() has started it.
Task<pb::QueryResult> DirectoryReader::ask(Message query) {
    Message reply = co_await router_.ask_node("", pb::ACTOR_CLIENT, 0, std::move(query));
    if (!is_gone(cluster::status_of(reply))) cluster::demand(cluster::status_of(reply));
    co_return std::move(*reply->mutable_query_result());
}

bool DirectoryReader::is_left_out(std::string_view key) const {
    if (key.size() > kKeyBytesMax || is_excluded(exclude_, key)) return true;
    if (path_ == "/" && key.substr(0, key.find(kKeySeparator)) == kBlobsDirectory.substr(1)) return true;
    const std::string names = str_cat(kKeySeparator, key, kKeySeparator);
    const auto has = [&names](std::string_view name) {
        return names.find(str_cat(kKeySeparator, name, kKeySeparator)) != std::string::npos;
    };
    return has(kTrash) || has(".snapshots");
}

std::string DirectoryReader::identity() const {
    return root_ == 0 ? "" : str_cat(root_);
}

// --- Changes

// The query's caller is root with the source as its only export. So the feed has no changes from elsewhere, and the
// status is EACCES unless the path leads to a directory without a symbolic link.
Task<SourceChanges> DirectoryReader::poll() {
    Message request;
    pb::Query& query = *request->mutable_query();
    query.mutable_caller()->add_exports()->set_path(path_);
    set_place(query.mutable_stat()->mutable_at(), 0, path_);
    query.mutable_with_changes()->set_after_index(index_);
    query.mutable_with_changes()->set_session_id(kChangeFeedSession);
    const Message reply = co_await router_.ask_root(std::move(request), pb::STATUS_EACCES);
    const pb::QueryResult& result = reply->query_result();
    const uint64_t root = result.attributes().type() == pb::FILE_TYPE_DIRECTORY ? result.attributes().inode() : 0;
    SourceChanges changes;
    changes.is_lost = index_ == 0 || root != root_ || result.changes().lost();
    if (!changes.is_lost) co_await add_changed_names(result.changes(), &changes);
    root_ = root;
    index_ = result.changes().index();
    co_return changes;
}

// A directory may have been renamed since the changes. The next poll then reports both of its names.
Task<> DirectoryReader::add_changed_names(const pb::Changes& feed, SourceChanges* changes) {
    uint64_t directory = 0;
    std::optional<std::string> directory_key;
    size_t count = 0;
    for (const pb::Changes::Change& change : feed.changes()) {
        if (++count % 1024 == 0) co_await router_.world().sleep(0);
        if (change.name().empty()) {
            changes->inodes.push_back(change.inode());
            continue;
        }
        if (std::exchange(directory, change.inode()) != change.inode())  // The feed is ordered by inode.
            directory_key = co_await key_of_directory(directory, &changes->is_lost);
        if (!directory_key) continue;
        std::string key = child_key(*directory_key, change.name());
        if (!is_left_out(key)) changes->keys.push_back(std::move(key));
    }
}

Task<std::optional<std::string>> DirectoryReader::key_of_directory(uint64_t inode, bool* is_lost) {
    if (inode == root_) co_return std::string();
    Message request;
    request->mutable_query()->mutable_stat()->mutable_at()->set_inode(inode);
    request->mutable_query()->mutable_stat()->set_with_path(true);
    const pb::QueryResult found = co_await ask(std::move(request));
    if (found.status().code() == pb::STATUS_OK && found.value().empty()) *is_lost = true;
    const std::string start = as_directory(path_);
    if (!found.value().starts_with(start)) co_return std::nullopt;
    std::string key = found.value().substr(start.size());
    std::ranges::replace(key, '/', kKeySeparator);
    co_return key;
}

// --- Entries

Task<std::string> DirectoryReader::name_after(SourceEntry entry) {
    Message request;
    pb::ListDirectory& listing = *request->mutable_query()->mutable_list_directory();
    listing.mutable_at()->set_inode(entry.parent);
    listing.set_after(std::string(name_in_key(entry.key)));
    listing.set_limit(1);
    const pb::QueryResult result = co_await ask(std::move(request));
    co_return result.entries().empty() ? "" : result.entries(0).name();
}

// Looks up the last name of `key` in `directory`. An empty key stands for that inode itself.
Task<std::optional<SourceEntry>> DirectoryReader::find(uint64_t directory, std::string key) {
    if (directory == 0) co_return std::nullopt;
    Message request;
    set_place(request->mutable_query()->mutable_stat()->mutable_at(), directory, name_in_key(key));
    const pb::QueryResult result = co_await ask(std::move(request));
    if (!is_source_entry(result.attributes())) co_return std::nullopt;
    co_return file_entry(directory, std::move(key), result.attributes());
}

// Paths are resolved name by name, because the cluster would follow a symbolic link in the middle of one.
Task<std::vector<SourceEntry>> DirectoryReader::look_up(std::vector<std::string> keys) {
    std::map<std::string, uint64_t> directories;  // 0: there is none.
    std::vector<SourceEntry> entries;
    PendingEntries pending;
    for (std::string& key : keys) {
        uint64_t parent = root_;
        for (size_t end = key.find(kKeySeparator); end != key.npos; end = key.find(kKeySeparator, end + 1)) {
            const auto inserted = directories.emplace(key.substr(0, end), 0);
            if (inserted.second) {
                const std::optional<SourceEntry> found = co_await find(parent, inserted.first->first);
                if (found && found->is_directory()) inserted.first->second = found->attributes.inode();
            }
            parent = inserted.first->second;
        }
        pending.push_back(find(parent, std::move(key)));
        if (pending.size() == kFileQueriesAtOnce) co_await collect_entries(&pending, &entries);
    }
    co_await collect_entries(&pending, &entries);
    co_return entries;
}

Task<std::vector<SourceEntry>> DirectoryReader::look_up_inodes(std::vector<uint64_t> inodes) {
    std::vector<SourceEntry> entries;
    PendingEntries pending;
    for (const uint64_t inode : inodes) {
        pending.push_back(find(inode, ""));
        if (pending.size() == kFileQueriesAtOnce) co_await collect_entries(&pending, &entries);
    }
    co_await collect_entries(&pending, &entries);
    co_return entries;
}

// Returns the directories from `below` down to `after`, as a walk that has just visited `after` would have them.
Task<std::vector<DirectoryReader::Level>> DirectoryReader::descend(std::string below, std::string after) {
    const std::string& target = after.empty() ? below : after;
    std::vector<Level> levels;
    if (root_ != 0) levels.push_back({root_, ""});
    for (size_t end = 0; root_ != 0 && end < target.size();) {
        end = std::min(target.find(kKeySeparator, end + 1), target.size());
        const std::string key = target.substr(0, end);
        levels.back().after = name_in_key(key);
        const std::optional<SourceEntry> found = co_await find(levels.back().inode, key);
        if (!found || !found->is_directory()) break;
        levels.push_back({found->attributes.inode(), key});
    }
    std::erase_if(levels, [&below](const Level& level) { return level.key.size() < below.size(); });
    co_return levels;
}

Task<SourcePage> DirectoryReader::list(std::string below, std::string after, size_t limit) {
    std::vector<Level> levels = co_await descend(std::move(below), std::move(after));
    SourcePage page;
    while (!levels.empty()) {
        Level& level = levels.back();
        if (level.next == level.page.entries_size()) {
            if (!level.has_more) {
                levels.pop_back();
                continue;
            }
            Message request;
            pb::ListDirectory& listing = *request->mutable_query()->mutable_list_directory();
            listing.mutable_at()->set_inode(level.inode);
            listing.set_after(level.after);
            listing.set_limit(limit - page.entries.size());
            level.page = co_await ask(std::move(request));
            level.next = 0;
            level.has_more = level.page.more();
            continue;
        }
        const pb::DirectoryEntry& found = level.page.entries(level.next++);
        level.after = found.name();
        std::string key = child_key(level.key, found.name());
        if (!is_source_entry(found.attributes()) || is_left_out(key)) continue;
        const SourceEntry& entry =
            page.entries.emplace_back(file_entry(level.inode, std::move(key), found.attributes()));
        if (page.entries.size() == limit) {
            page.last = entry.key;
            break;
        }
        if (entry.is_directory()) levels.push_back({entry.attributes.inode(), entry.key});
    }
    co_return page;
}

// --- Content

Task<std::string> DirectoryReader::attribute(uint64_t inode, std::string name) {
    Message request;
    pb::GetExtendedAttribute& wanted = *request->mutable_query()->mutable_get_extended_attribute();
    wanted.mutable_at()->set_inode(inode);
    wanted.set_name(std::move(name));
    const pb::QueryResult result = co_await ask(std::move(request));
    co_return result.value();
}

Task<Protection> DirectoryReader::protection_of(pb::Attributes attributes) {
    std::string acl;
    if (attributes.extended()) acl = co_await attribute(attributes.inode(), std::string(AttributeTable::kAccessAcl));
    co_return Protection::of(attributes, std::move(acl));
}

// A chunk never changes, so bytes that are still in the same place of the same chunk are the same.
Task<std::string> DirectoryReader::layout_of(SourceEntry entry, uint64_t length) {
    std::string layout = str_cat(entry.attributes.inode());
    for (uint64_t offset = 0; offset < length;) {
        Message request;
        pb::ReadExtents& wanted = *request->mutable_query()->mutable_read_extents();
        wanted.mutable_at()->set_inode(entry.attributes.inode());
        wanted.set_offset(offset);
        wanted.set_length(length - offset);
        const pb::QueryResult result = co_await ask(std::move(request));
        if (result.status().code() != pb::STATUS_OK) co_return std::string();
        for (const pb::Extent& extent : result.extents()) {
            offset = std::min(extent.offset() + extent.length(), length);
            const std::string_view inline_bytes = std::string_view(extent.data()).substr(0, offset - extent.offset());
            layout = Signer("layout").sign(str_cat(layout, extent.offset(), " ", offset, " ",
                                                   extent.chunk().id().term(), " ", extent.chunk().id().number(), " ",
                                                   extent.chunk_offset(), " ", inline_bytes));
        }
        if (!result.more() || result.extents().empty()) break;
    }
    co_return layout;
}

Task<> DirectoryReader::read(SourceItem* item) {
    constexpr size_t kTagBytesMax = 1024;
    const pb::Attributes& file = item->entry.attributes;
    if (file.extended()) {
        const Protection protection = co_await protection_of(file);
        item->acl_mark = protection.acl_mark();
        Message request;
        request->mutable_query()->mutable_list_extended_attributes()->mutable_at()->set_inode(file.inode());
        const pb::QueryResult listed = co_await ask(std::move(request));
        for (const std::string& name : listed.names()) {
            if (!name.starts_with(kTagAttributes) || item->tags.size() == kFileTagsMax) continue;
            const std::string value = co_await attribute(file.inode(), name);
            item->tags.push_back(str_cat(name.substr(kTagAttributes.size()), "=", value.substr(0, kTagBytesMax)));
        }
    }
    Message request;
    set_place(request->mutable_client_read()->mutable_at(), item->entry.parent, name_in_key(item->entry.key));
    request->mutable_client_read()->set_offset(item->offset);
    request->mutable_client_read()->set_length(item->bytes_max);
    const Message reply = co_await router_.ask_node("", pb::ACTOR_CLIENT, 0, std::move(request));
    if (!is_gone(cluster::status_of(reply))) cluster::demand(cluster::status_of(reply));
    // The permissions that were recorded for the entry must be those of the bytes.
    const pb::Attributes& now = reply->client_read_reply().attributes();
    const bool is_same = cluster::status_of(reply).code() == pb::STATUS_OK && now.inode() == file.inode() &&
                         now.mode() == file.mode() && now.uid() == file.uid() && now.gid() == file.gid();
    item->content = reply.payload;
    item->state = is_same ? SourceItem::State::kRead : SourceItem::State::kReplaced;
}

}  // namespace sandstore::search
