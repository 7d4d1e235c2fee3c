// A multi-version key-value store with leases on top of a RowTable (layout.h). StoreView reads it; Store changes it.
// Both are short-lived: one of them serves one query or one step of a log entry. The table must outlive them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/keyspace/key_span.h"
#include "actors/keyspace/layout.h"
#include "actors/table/row_table.h"
#include "messages/keyspace.pb.h"

namespace sandstore::keyspace {

using Etcd = pb::Etcd;
using Result = pb::KeyspaceResult;
using Refusal = pb::KeyspaceResult::Refusal;

// Views and cursors that it returns are valid until the table changes.
class StoreView {
 public:
    using Cursor = RowTable::Rows::Cursor;
    // Rows by their positions in the table: [begin, end).
    struct Positions {
        uint64_t begin = 0;
        uint64_t end = 0;
        uint64_t size() const { return end - begin; }
    };

    explicit StoreView(const RowTable& table);

    const Meta& meta() const { return meta_; }
    const RowTable::Rows& rows() const { return table_.rows(); }
    std::optional<std::string_view> row(std::string_view key) const;

    Entry entry(std::string_view key) const;
    std::string_view value(const Entry& entry) const;
    void fill(std::string_view key, const Entry& entry, bool with_value, Etcd::KeyValue* out) const;
    Positions keys_in(KeySpan span) const;  // In logarithmic time, as are the next two.
    Positions keys_of_lease(int64_t id) const;
    Positions all_of(RowKind kind) const;

    std::optional<Lease> lease(int64_t id) const;
    uint64_t expiry_us(const Lease& lease) const;  // Its deadline, or a later time after a change of leader.
    bool exceeds_history_limits() const;

 protected:
    Meta meta_;

 private:
    Positions between(std::string_view from, std::string_view to) const;

    const RowTable& table_;
};

// The changes of keys since the last end_revision() share the revision meta().revision + 1.
class Store : public StoreView {
 public:
    // `index` is that of the log entry. Nothing may use the table as a keyspace between a change and save().
    Store(RowTable* table, uint64_t index) : StoreView(*table), writable_(table), index_(index) {}

    // Sets `key`, whose lease must exist, and returns its previous entry. `value` may point into the table.
    Entry put(const std::string& key, std::string_view value, int64_t lease);
    void remove(const std::string& key);  // If it exists.
    uint32_t changes() const { return changes_; }
    int64_t pending_revision() const { return meta_.revision + (changes_ == 0 ? 0 : 1); }
    void end_revision();

    void set_lease(int64_t id, const Lease& lease);  // Creates or replaces it.
    // Removes the lease, and its keys in a revision of their own. Returns the number of keys.
    uint32_t revoke(int64_t id);
    // Revokes leases that are overdue, until about `work_max` leases and keys have been removed.
    void expire_leases(uint64_t clock_us, uint64_t work_max);

    void set_compacted(int64_t revision);
    // Removes at most `events_max` events that are compacted or beyond the history's limits. Only with `newest_too` may
    // the newest revision be compacted, which drops the values that it overwrote.
    void trim_history(uint64_t events_max, bool newest_too);

    Meta& edit_meta() { return meta_; }
    void save();  // Writes the counters if they have changed.

 private:
    void record(const Event& event);
    void release_overwritten(const Entry& before);
    void release_compacted_revision(uint64_t events_max);
    void set_row(const std::string& key, std::string_view value) { writable_->put_unwatched(key, value, index_); }
    void erase_row(const std::string& key) { writable_->remove_unwatched(key, index_); }

    RowTable* writable_;
    uint64_t index_;
    uint32_t changes_ = 0;
};

}  // namespace sandstore::keyspace
