// The rules of objects, over the rows of one key range (object_keys.h): versions, conditions, locks, uploads. They are
// decided here, when the entry is applied, so that of two who race exactly one wins, whichever nodes they came to.
//
// Every blob is named by exactly one row, from before its first byte is written until its file is gone:
//
//   reserve -> [reserved] -> put_part -> [part] -> put -> [version] -> overwritten, removed -> [garbage] -> forget
//                   '---------- release ----'---- abort ----------------------------------------^
//
// A blob of a block skips the reservation, and has a second row until it is registered (stored_blob.h).
//
// Garbage never becomes anything else. So no clock and no crash makes anybody delete a blob that is in use.
#pragma once

#include <optional>

#include "actors/objects/object_keys.h"
#include "actors/state/occasion.h"
#include "actors/table/row_table.h"

namespace sandstore {

// Both: ESTALE when the key is of another range. What S3 has a word for is a refusal in the result, and OK.
Outcome change_object(const pb::ChangeObject& request, const Occasion& when, RowTable* rows, pb::ObjectChanged* result);
// `looked_at` grows by the rows that it took, which are bounded.
Outcome read_objects(const pb::ReadObjects& query, const RowTable& rows, pb::ObjectsRead* result, uint64_t* looked_at);

// The rows of one key, for both of them.
class KeyRows {
 public:
    KeyRows(const RowTable& rows, std::string home) : rows_(rows), home_(std::move(home)) {}

    struct Found {
        std::string row;
        pb::ObjectVersion object;
        std::optional<PackedRow> whole = {};  // If `object` is a summary without parts (part_index.h): its own row.

        void add_all_parts();  // Makes `object` complete.
    };

    const std::string& home() const { return home_; }
    Outcome check_place() const;
    std::optional<Found> find(uint64_t version) const;
    std::optional<Found> with_sequence(uint64_t sequence) const;  // Whatever its id is.
    std::optional<Found> newest_noncurrent() const;
    std::optional<Found> noncurrent_below(uint64_t sequence) const;  // The newest one with a lower sequence.
    std::optional<pb::KeyHistory> history() const;
    // The row with the sequence of a noncurrent version whose id is not its sequence: the null one, or an imported one.
    std::string alias_row(uint64_t version) const;
    std::optional<Found> upload(uint64_t id) const { return at(row_of(home_, RowKind::kUpload, id)); }
    // At most so many, by number, into upload->parts.
    void read_parts(uint32_t after, uint32_t limit, pb::ObjectVersion* upload) const;
    std::optional<pb::LooseBlob> loose(std::string_view blob) const;

 private:
    std::optional<Found> at(std::string row) const;

    const RowTable& rows_;
    const std::string home_;
};

}  // namespace sandstore
