#include "services/feed/file_records.h"

#include "runtime/text/utf8.h"

namespace sandstore::feed {
namespace {

using NamesByInode = std::map<uint64_t, std::vector<std::string>>;

Task<> find_names(cluster::Router& router, uint64_t directory, NamesByInode* names) {
    Message request;
    pb::ListDirectory& listing = *request->mutable_query()->mutable_list_directory();
    listing.mutable_at()->set_inode(directory);
    for (size_t missing = names->size(); missing > 0;) {
        const Message reply = co_await router.ask_root(request.clone(), pb::STATUS_ESTALE);
        for (const pb::DirectoryEntry& entry : reply->query_result().entries()) {
            listing.set_after(entry.name());
            const auto wanted = names->find(entry.attributes().inode());
            if (wanted == names->end()) continue;
            wanted->second.push_back(entry.name());
            const bool is_directory = entry.attributes().type() == pb::FILE_TYPE_DIRECTORY;
            if (wanted->second.size() == (is_directory ? 1 : entry.attributes().links())) --missing;
        }
        if (!reply->query_result().more()) break;
    }
}

bool is_served_key(const std::string& key) {
    const std::string path = "/" + key + "/";
    return key.size() <= kObjectKeyBytesMax && is_utf8(key) && path.find("/.trash/") == std::string::npos &&
           path.find("/.snapshots/") == std::string::npos;
}

// Visits a copy of the record for each file that its tree has below `prefix` now. Returns false if the tree no longer
// exists.
Task<bool> visit_files(s3::ObjectStore& store, const pb::JournalRecord& record, std::string prefix,
                       const RecordVisitor& visit) {
    if (record.tree().inode() == 0) co_return false;
    const bool is_added = record.kind() == pb::JournalRecord::PUT;
    s3::ObjectStore::List listing;
    listing.set_prefix(prefix);
    listing.set_limit(journal::kPageRecords);
    try {
        pb::ObjectsRead page;
        do {
            page = co_await store.list(bucket_for(record.tree()), page.next(), listing);
            for (const pb::ObjectEntry& entry : page.entries()) {
                if (entry.key() == prefix) continue;
                pb::JournalRecord file = record;
                file.clear_tree();
                file.mutable_key()->append(entry.key().substr(prefix.size()));
                if (is_added) file.set_size(entry.object().size());
                if (is_added) file.set_etag(etag_of(entry.object()));
                if (is_served_key(file.key())) co_await visit(file);
            }
        } while (!page.next().empty());
        co_return true;
    } catch (const cluster::Error& error) {
        if (!is_missing_source(error)) throw;
    }
    co_return false;
}

// Finds the files that a tree had when it lost its name. Each is either still in the tree, or has left it with a later
// record, unless the tree has been outside the subscribed directory.
class TreeRemoval {
 public:
    TreeRemoval(s3::ObjectStore& store, const Feed& feed, const pb::JournalRecord& removal, const RecordVisitor& visit)
        : store_(store), feed_(feed), removal_(removal), visit_(visit) {}

    Task<> expand() {
        co_await follow(removal_, removal_.key());
        const bool is_complete = co_await replay_journal();
        for (const Followed& tree : followed_) {
            if (is_complete && tree.moving == 0) continue;
            pb::JournalRecord whole = removal_;
            whole.set_key(tree.old_key);
            co_await visit_(whole);
        }
    }

 private:
    static constexpr size_t kFollowedTreesMax = 64;

    // The removed tree, or one that has left it since.
    struct Followed {
        uint64_t inode = 0;
        std::string old_key;
        std::string place;          // Its key as of the replayed records. While `moving`, relative to that directory.
        uint64_t moving = 0;        // A directory at or above it that has lost its name, and has no new one yet.
        uint64_t sequencer = 0;     // Of that loss.
        bool is_looked_up = false;  // Its place has had an unknown name.
    };

    Task<> follow(const pb::JournalRecord& record, std::string old_key) {
        const uint64_t inode = record.tree().inode();
        const auto is_same = [&](const Followed& tree) { return tree.inode == inode && tree.old_key == old_key; };
        if (std::ranges::any_of(followed_, is_same)) co_return;
        pb::JournalRecord whole = removal_;
        whole.set_key(old_key);
        *whole.mutable_tree() = record.tree();
        const bool exists = co_await visit_files(store_, whole, "", visit_);
        if (!exists || followed_.size() == kFollowedTreesMax) co_return co_await visit_(whole);
        followed_.push_back({inode, std::move(old_key), "", inode, record.sequencer()});
    }

    // Reads to the end that the journal has after the last listing. Returns false if changes may be missing.
    Task<bool> replay_journal() {
        uint64_t position = removal_.position();
        for (bool has_more = !followed_.empty(); has_more;) {
            pb::JournalPage page =
                co_await ask_journal(store_.router(), feed_, "", journal_query(feed_, position, journal::kPageRecords));
            if (!page.has_subscription() || page.subscription().trimmed() > position) co_return false;
            Batch batch;
            for (pb::JournalRecord& record : *page.mutable_records()) {
                if (record.has_tree() || record.kind() == pb::JournalRecord::REMOVED)
                    batch.records.push_back(std::move(record));
            }
            pb::ChangeJournal::Acknowledge names;
            co_await complete_keys(store_.router(), &batch, &names);
            if (batch.has_gap) co_return false;
            const size_t listed = followed_.size();
            for (const pb::JournalRecord& record : batch.records) {
                if (casts_doubt(record)) co_return false;
                co_await replay(record);
            }
            position = page.position();
            has_more = position < page.subscription().last() || followed_.size() != listed;
        }
        co_return true;
    }

    // A tree without an inode is a directory whose name may have been looked up wrongly for earlier records.
    bool casts_doubt(const pb::JournalRecord& record) const {
        const auto may_be_inside = [&record](const Followed& tree) {
            return tree.is_looked_up || (tree.moving == 0 && tree.place.starts_with(record.key()));
        };
        return record.has_tree() && record.tree().inode() == 0 && std::ranges::any_of(followed_, may_be_inside);
    }

    Task<> replay(const pb::JournalRecord& record) {
        const std::string& key = record.key();
        std::set<std::string> old_keys;
        for (Followed& tree : followed_) {
            if (record.kind() == pb::JournalRecord::TREE_ADDED) {
                if (tree.moving != record.tree().inode() || tree.sequencer != record.sequencer()) continue;
                tree.place.insert(0, key);
                tree.moving = 0;
                tree.is_looked_up |= !record.unknown_names().empty();
            } else if (tree.moving == 0 && record.has_tree() && tree.place.starts_with(key)) {
                tree.place.erase(0, key.size());
                tree.moving = record.tree().inode();
                tree.sequencer = record.sequencer();
            } else if (tree.moving == 0 && key.starts_with(tree.place)) {
                old_keys.insert(tree.old_key + key.substr(tree.place.size()));
            }
        }
        for (const std::string& old_key : old_keys) {
            if (!is_served_key(old_key)) continue;
            pb::JournalRecord file = removal_;
            file.clear_tree();
            file.set_key(old_key);
            const Task<> visiting = record.has_tree() ? follow(record, old_key) : visit_(file);
            co_await visiting;
        }
    }

    s3::ObjectStore& store_;
    const Feed& feed_;
    const pb::JournalRecord& removal_;
    const RecordVisitor& visit_;
    std::vector<Followed> followed_;
};

}  // namespace

Task<> complete_keys(cluster::Router& router, Batch* batch, pb::ChangeJournal::Acknowledge* found) {
    std::map<uint64_t, NamesByInode> directories;
    for (const pb::JournalRecord& record : batch->records) {
        for (const auto& unknown : record.unknown_names()) directories[unknown.directory()][unknown.inode()];
    }
    for (auto& directory : directories) co_await find_names(router, directory.first, &directory.second);
    for (pb::JournalRecord& record : std::exchange(batch->records, {})) {
        std::vector<std::string> keys(1, record.key());
        for (const auto& unknown : record.unknown_names()) {  // The innermost first.
            const std::vector<std::string>& names = directories[unknown.directory()][unknown.inode()];
            for (const std::string& key : std::exchange(keys, {})) {
                batch->has_gap = batch->has_gap || (names.empty() && key.back() != '\0');
                for (const std::string& name : names)
                    keys.push_back(std::string(key).replace(key.rfind('\0'), 1, name));
            }
            if (!names.empty() && found->names_size() < static_cast<int>(journal::kPageRecords))
                (*found->add_names() = unknown).set_name(names[0]);
        }
        for (std::string& key : keys) {
            auto& records = is_served_key(key) ? batch->records : batch->unserved;
            records.emplace_back(record).set_key(std::move(key));
        }
    }
}

bool is_missing_source(const cluster::Error& error) {
    return error.code == s3::kNoSuchBucket || error.code.name == "BucketDirectoryMissing";
}

Task<> expand_tree(s3::ObjectStore& store, const Feed& feed, pb::JournalRecord record, RecordVisitor visit) {
    if (!record.has_tree()) co_return co_await visit(record);
    if (record.kind() == pb::JournalRecord::TREE_ADDED) {
        record.set_kind(pb::JournalRecord::PUT);
        // By its path: if the tree has moved on, it may have files that no later record removes from this place.
        *record.mutable_tree() = feed.terms.directory();
        co_await visit_files(store, record, record.key(), visit);
        co_return;
    }
    record.set_kind(pb::JournalRecord::REMOVED);
    TreeRemoval removal(store, feed, record, visit);
    co_await removal.expand();
}

}  // namespace sandstore::feed
