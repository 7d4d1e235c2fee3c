// Fills one table from a backup. Until it is complete the table has an extra row (kRestoreMark), by which a later run
// of the same restore recognizes it. No existing row is ever overwritten.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/table.h"

namespace sandstore {

class TableRestore {
 public:
    enum class State {
        kAbsent,
        kEmpty,
        kBegun,    // It has this restore's marker.
        kForeign,  // It has the marker of another restore.
        kInUse,    // It has rows and no marker.
    };

    // `mark` identifies the backup and the table in it. The client must outlive this object.
    TableRestore(Client& client, const std::string& name, std::string mark);

    Result<State> state();                                                 // Writes nothing.
    const std::string& foreign_backup() const { return foreign_backup_; }  // Its ID, after kForeign.
    // Creates and marks the table. Fails with EEXIST if it is in use. Sets `is_new` if the table did not exist.
    ClientStatus begin(bool* is_new);
    // Adds the rows of a serialized pb::RowsRead, except those whose keys exist, and counts all of them in `rows`.
    ClientStatus add(std::string_view piece, uint64_t* rows);
    ClientStatus finish();  // Removes the marker.

 private:
    static constexpr int kRowsAtOnce = 500;  // Each takes a condition and a change, and a request has at most 1000.
    static constexpr size_t kBytesAtOnce = size_t{1} << 19;

    bool adapt_to_level(pb::TableRow* row);  // Of a bucket. False: the row is left out.
    uint32_t feature_level();                // The cluster's. 0: it is unknown.
    ClientStatus insert(pb::RowsRead rows);
    ClientStatus drop_existing(pb::RowsRead* rows);

    // For a bucket's table. The cluster's guard would refuse rows that `kv put --force` had written to it.
    std::unique_ptr<Client> unguarded_;
    std::optional<uint32_t> level_;  // Of feature_level(), once that matters.
    Table table_;
    const std::string mark_;
    std::string foreign_backup_;
};

}  // namespace sandstore
