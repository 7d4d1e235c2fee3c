// The index of a version with many parts, through which a request reads only the parts that it needs.
//
//   KEY 0 'i' SEQUENCE               the summary: the version without its parts
//   KEY 0 'i' SEQUENCE END NUMBER    kPartsPerIndexRow parts, the last of which has this end offset and number
//
// The index is derived data. The version's own row stays complete (the summary, followed by the parts), and is all that
// backups, fsck and earlier releases interpret. Readers fall back on it if it is untagged or index rows are missing.
#pragma once

#include <optional>

#include "actors/objects/object_keys.h"
#include "actors/table/row_table.h"

namespace sandstore {

inline constexpr uint32_t kPartsPerIndexRow = 32;

class PartIndex {
 public:
    PartIndex(std::string_view home, uint64_t sequence) : summary_row_(row_of(home, RowKind::kIndex, sequence)) {}

    static bool is_needed_for(const pb::ObjectVersion& object) { return object.parts_count() > kPartsPerIndexRow; }
    // Returns the summary of a version's row without loading that row, or null if it has none.
    static const PackedRow* summary_of(const RowTable& rows, std::string_view home, const PackedRow& version);

    // Adds the selected parts to a summary. Returns false if the index is incomplete.
    bool select(const RowTable& rows, const pb::PartSelection& wanted, pb::ObjectVersion* object) const;

    // These two return the value of the version's own row.
    std::string create(pb::ObjectVersion object, uint64_t log_index, RowTable* rows) const;
    std::string update(const pb::ObjectVersion& summary, const PackedRow& before, uint64_t log_index,
                       RowTable* rows) const;
    void remove(uint64_t log_index, RowTable* rows) const;

 private:
    std::string write_summary(const pb::ObjectVersion& summary, uint64_t log_index, RowTable* rows) const;

    const std::string summary_row_;
};

}  // namespace sandstore
