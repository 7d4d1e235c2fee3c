#include "actors/directory_bucket/key_listing.h"

#include <algorithm>

#include "actors/directory_bucket/object_attributes.h"
#include "actors/directory_bucket/pruning.h"
#include "actors/fs/prefetch.h"
#include "actors/objects/object_keys.h"
#include "runtime/text/utf8.h"

namespace sandstore {
namespace {

constexpr size_t kListingStepsMax = 4096;  // Of one response: they keep the turn short.
constexpr size_t kListedBytesPerStep = 256;
constexpr int kSkippedPerResponseMax = 256;

// Returns why a directory entry has no key, or an empty string.
std::string_view why_skipped(const Inode& inode, std::string_view name, size_t path_bytes) {
    if (inode.kind == InodeKind::kSymbolicLink) return "it is a symbolic link";
    if (!inode.is_file() && !inode.is_directory()) return "it is a special file";
    if (!is_served_name(name)) return is_utf8(name) ? "its name is reserved" : "its name is not UTF-8";
    // A directory needs room for its slash.
    return path_bytes + (inode.is_directory() ? 1 : 0) > kObjectKeyBytesMax ? "its path is longer than 1024 bytes" : "";
}

class KeyWalk {
 public:
    KeyWalk(ServedTree& tree, const pb::ReadObjects::List& list, pb::ObjectsRead* result)
        : tree_(tree), inodes_(tree.files().inodes()), list_(list), result_(result) {}

    // `path` is the key of `directory`, which has all keys with the prefix.
    void run(uint64_t directory, const std::string& path, std::string from) {
        top_ = directory;
        for (resume_at_ = std::move(from); resume_at_ && resume_at_->starts_with(list_.prefix());) {
            from_ = std::move(*resume_at_);
            resume_at_.reset();
            walk(directory, path);
        }
    }

 private:
    struct Deferred {
        std::string name;  // With its slash.
        uint64_t inode = 0;
    };

    // s3fs takes the marker of an empty directory in a recursive listing for a file. It is listed only if that key was
    // put, or if the prefix has no files, since a client could not delete the prefix otherwise.
    bool has_marker(uint64_t directory, const std::string& path) {
        if (!tree_.is_object(directory)) return false;
        if (path == list_.prefix() || !list_.delimiter().empty() ||
            tree_.files().attributes().find(directory, AttributeTable::kObjectDigests) != nullptr)
            return true;
        if (!is_top_hollow_) is_top_hollow_ = is_hollow(tree_.files(), top_);
        return *is_top_hollow_;
    }

    // This and the following return false when the walk ends.
    bool walk(uint64_t directory, const std::string& path) {
        inodes_.note_listing(directory);
        const bool is_listed = !path.empty() && path >= from_ && has_marker(directory, path);
        if (is_listed && !add(inodes_.at(directory).parent, directory, path)) return false;
        std::string_view first = from_.starts_with(path) ? std::string_view(from_).substr(path.size()) : "";
        if (const size_t slash = first.find('/'); slash != std::string_view::npos) first = first.substr(0, slash + 1);
        std::vector<Deferred> deferred = deferred_before(directory, first);  // The last one sorts first.
        for (auto at = inodes_.entries().lower_bound(EntryView{directory, first});; at.next()) {
            const bool has_entry = at.valid() && at.key().directory == directory;
            for (; !deferred.empty() && (!has_entry || deferred.back().name < at.key().name); deferred.pop_back()) {
                if (!enter(directory, deferred.back().inode, path + deferred.back().name)) return false;
            }
            if (!has_entry) return true;
            const std::string& name = at.key().name;
            std::string key = path + name;
            if (!step_to(key)) return false;
            const auto read_ahead = [&] {
                prefetch_entries(tree_.files(), directory, name, 1 + list_.limit() - result_->entries_size(), 0);
            };
            if (list_.with_skipped())
                note_if_skipped(with_read_ahead([&] { return inodes_.at(at.value()); }, read_ahead), name, key);
            if (!is_served_name(name) || key.size() > kObjectKeyBytesMax) continue;
            const InodeKind kind = with_read_ahead([&] { return inodes_.at(at.value()).kind; }, read_ahead);
            if (kind == InodeKind::kDirectory) deferred.push_back({name + '/', at.value()});
            if (kind == InodeKind::kFile &&
                !with_read_ahead([&] { return add(directory, at.value(), std::move(key)); }, read_ahead))
                return false;
        }
    }

    void note_if_skipped(const Inode& inode, std::string_view name, const std::string& path) {
        const std::string_view reason = why_skipped(inode, name, path.size());
        if (reason.empty() || inode.is_apart()) return;
        pb::ObjectsRead::Skipped& skipped = *result_->add_skipped();
        skipped.set_path(path);
        skipped.set_reason(std::string(reason));
        skipped.set_has_data(inode.is_file() || inode.is_directory());
    }

    // Returns the directories whose names sort before `first`, but not all of whose keys do.
    std::vector<Deferred> deferred_before(uint64_t directory, std::string_view first) {
        std::vector<Deferred> deferred;
        for (size_t length = 1; length < std::min(first.size(), kNameBytesMax + 1); ++length) {
            if (static_cast<unsigned char>(first[length]) > '/') continue;
            ++steps_;
            const std::string_view name = first.substr(0, length);
            const uint64_t inode = inodes_.find_entry(directory, name);
            if (inode != 0 && inodes_.at(inode).is_directory() && is_served_name(name))
                deferred.push_back({std::string(name) + '/', inode});
        }
        return deferred;
    }

    bool enter(uint64_t parent, uint64_t directory, const std::string& key) {
        if (key.size() > kObjectKeyBytesMax) return true;
        if (key >= from_) {
            if (!step_to(key)) return false;
            if (!common_prefix(key, list_.prefix(), list_.delimiter()).empty()) return add(parent, directory, key);
        }
        return !tree_.may_list(directory).ok() || walk(directory, key);
    }

    // All keys before `key` have been listed.
    bool step_to(const std::string& key) {
        if (!key.starts_with(list_.prefix())) return false;
        if (++steps_ <= kListingStepsMax && static_cast<uint32_t>(result_->entries_size()) < list_.limit() &&
            result_->skipped_size() < kSkippedPerResponseMax)
            return true;
        result_->set_next(row_of(key));
        return false;
    }

    bool add(uint64_t directory, uint64_t inode, std::string key) {
        pb::ObjectEntry& entry = *result_->add_entries();
        steps_ += key.size() / kListedBytesPerStep;
        if (const std::string_view common = common_prefix(key, list_.prefix(), list_.delimiter()); !common.empty()) {
            entry.set_key(std::string(common));
            entry.set_is_prefix(true);
            if (common == key && key.ends_with('/')) return true;  // All its keys are in this directory.
            resume_at_ = object_key_of(behind_prefix(common));
            return false;
        }
        entry.set_key(std::move(key));
        entry.set_latest(true);
        const ObjectDetail detail =
            tree_.may_read(directory, inode).ok() ? ObjectDetail::kSummary : ObjectDetail::kConcealed;
        steps_ += describe_file(tree_.files(), inode, detail, entry.mutable_object()) / kListedBytesPerStep;
        return true;
    }

    ServedTree& tree_;
    const InodeTable& inodes_;
    const pb::ReadObjects::List& list_;
    pb::ObjectsRead* result_;
    std::string from_;                      // The first key that may be listed.
    std::optional<std::string> resume_at_;  // After a common prefix that is no directory.
    uint64_t top_ = 0;
    std::optional<bool> is_top_hollow_;
    size_t steps_ = 0;
};

}  // namespace

Outcome list_keys(ServedTree& tree, const pb::ReadObjects& query, pb::ObjectsRead* result) {
    const pb::ReadObjects::List& list = query.list();
    const std::string path = list.prefix().substr(0, list.prefix().rfind('/') + 1);
    uint64_t directory = tree.top();
    if (!path.empty()) {
        ServedTree::Place place;
        const Outcome found = tree.find(path, &place);
        if (place.inode == 0) return found.code == pb::STATUS_EINVAL ? Outcome() : found;
        directory = place.inode;
    }
    if (Outcome outcome = tree.may_list(directory); !outcome.ok()) return outcome;
    const bool skips_key = list.behind() != 0 || list.behind_null();  // A key has only one version.
    const std::string from = object_key_of(skips_key ? behind_home(query.key()) : query.key());
    KeyWalk(tree, list, result).run(directory, path, std::max(from, list.prefix()));
    return {};
}

}  // namespace sandstore
