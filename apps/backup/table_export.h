// The tables of a cluster as a backup has them: their rows in the order of their keys, those of each range as of one
// moment. However large a table is, only a few pieces are in memory.
//
// Rows that hang on a lease are left out: whoever prolongs it would not know of the restored ones, and without a lease
// they would stay for good, and say for example that somebody is there who is not.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/table/restore_mark.h"
#include "apps/salvage/damaged_pages.h"
#include "client/client.h"
#include "client/table.h"
#include "messages/backup.pb.h"

namespace sandstore {

class StateDecoder;

inline constexpr size_t kTablePieceBytes = size_t{4} << 20;  // Of keys and values; one row may go beyond.

std::vector<std::string> table_names(const std::vector<pb::Group>& groups);  // Each once, in order.

class TableExport {
 public:
    // Takes the next rows, a serialized pb::RowsRead.
    using Sink = std::function<ClientStatus(const std::string& piece, uint64_t rows)>;
    // The last so many pieces are of no use: the node that gave them went away, and their range begins anew. False:
    // they cannot be taken back.
    using Rewind = std::function<bool(size_t pieces)>;

    // Edits a batch of a bucket's rows before the sink receives it. A batch ends between two object keys, unless one
    // key has so many rows that `ends_inside_key` is set.
    using Filter = std::function<ClientStatus(pb::RowsRead* batch, bool ends_inside_key)>;

    // `on_loss` receives the rows that a range's only replica has lost.
    TableExport(Client& client, std::string table, OnLoss on_loss, Filter filter = {})
        : client_(client), table_(std::move(table)), on_loss_(std::move(on_loss)), filter_(std::move(filter)) {}
    ClientStatus run(const Sink& sink, const Rewind& rewind, const std::function<ClientStatus()>& between);
    uint64_t leased_rows() const { return leased_rows_; }  // That run() left out.

 private:
    // All rows from `from_` on that the group has; then `from_` is the first key behind them. Empty: that was the end.
    ClientStatus read_range(Client& rows, const Sink& sink, const std::function<ClientStatus()>& between);
    ClientStatus salvage_range(Client& rows, const pb::Group& group, const Sink& sink,
                               const std::function<ClientStatus()>& between);
    ClientStatus read_piece(std::string_view piece, const Sink& sink);
    ClientStatus read_header(StateDecoder& in);
    ClientStatus add_row(std::string_view key, std::string_view value, bool is_leased, const Sink& sink);
    ClientStatus give(const Sink& sink, bool ends_inside_key = false);

    Client& client_;
    const std::string table_;
    const OnLoss on_loss_;
    const Filter filter_;
    std::string from_;
    std::string to_;
    std::string last_given_;   // The key of the last row that went to the filter or the sink.
    bool is_damaged_ = false;  // The range under way.
    bool has_header_ = false;
    bool has_all_ = false;
    size_t given_ = 0;  // Pieces of the range under way.
    pb::RowsRead rows_;
    size_t bytes_ = 0;
    uint64_t leased_rows_ = 0;
};

}  // namespace sandstore
