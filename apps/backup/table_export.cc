#include "apps/backup/table_export.h"

#include <algorithm>
#include <utility>

#include "actors/keyspace/keyspace_table.h"
#include "actors/objects/object_keys.h"
#include "actors/range/table_snapshot.h"
#include "actors/state/state_format.h"
#include "actors/table/search_tables.h"
#include "apps/backup/namespace_export.h"
#include "apps/salvage/table_salvage.h"
#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Of one range, while its leaders go away or its rows to other groups.
constexpr int kAttemptsMax = 100;
constexpr uint64_t kPauseUs = 200'000;
// Beyond this size a batch ends even between the rows of one object key.
constexpr size_t kBucketBatchBytesMax = 4 * kTablePieceBytes;

}  // namespace

std::vector<std::string> table_names(const std::vector<pb::Group>& groups) {
    std::vector<std::string> names;
    for (const pb::Group& group : groups) {
        // A shard's rows are only its recent writes, so indices are exported as documents instead.
        if (!is_search_table(group.name())) names.push_back(group.name());
    }
    std::ranges::sort(names);
    names.erase(std::ranges::unique(names).begin(), names.end());
    return names;
}

ClientStatus TableExport::run(const Sink& sink, const Rewind& rewind, const std::function<ClientStatus()>& between) {
    int attempts = 0;
    do {
        Table::NodeAddresses addresses;
        const Result<std::vector<pb::Group>> groups = Table::list(client_, &addresses);
        if (!groups.ok()) return groups.status();
        const auto group = std::ranges::find_if(*groups, [this](const pb::Group& each) {
            const pb::KeyRange& range = each.range();
            return each.name() == table_ && each.gone_at_us() == 0 && from_ >= range.from() &&
                   (range.to().empty() || from_ < range.to());
        });
        if (group == groups->end()) return ClientStatus(pb::STATUS_ENOENT, "the table no longer exists");
        has_header_ = has_all_ = false;
        given_ = 0;
        const uint64_t leased_before = leased_rows_;
        Client rows(Table::options_for(client_, *group, addresses));
        ClientStatus status = std::exchange(is_damaged_, false) ? salvage_range(rows, *group, sink, between)
                                                                : read_range(rows, sink, between);
        if (status.ok()) {
            attempts = 0;
            continue;
        }
        // The leader went with what it had frozen, or the rows are another group's by now.
        const bool may_change = status.code == pb::STATUS_ESTALE || status.code == pb::STATUS_UNAVAILABLE;
        rows_.Clear();
        bytes_ = 0;
        leased_rows_ = leased_before;
        if ((!may_change && !is_damaged_) || ++attempts == kAttemptsMax) return status;
        if (given_ > 0 && !rewind(given_)) {
            if (!is_damaged_) return status;
            // The rows of an etcd keyspace must be of one moment.
            if (table_ == keyspace::kTable)
                return ClientStatus(pb::STATUS_EIO,
                                    "it is damaged, and only a backup into a directory can leave the damage out");
            from_ = last_given_ + '\0';
        }
        has_all_ = false;
        client_.run_until([] { return false; }, kPauseUs);
    } while (!has_all_ || !from_.empty());
    return {};
}

ClientStatus TableExport::salvage_range(Client& rows, const pb::Group& group, const Sink& sink,
                                        const std::function<ClientStatus()>& between) {
    const auto must = [](const ClientStatus& status) {
        if (!status.ok()) throw ClientStatus(status);
    };
    return with_exported_pages(rows, [&](DamagedPages& pages) {
        TableSalvage salvage(pages, group, on_loss_);
        to_ = salvage.table().to();
        if (salvage.table().is_closed() || from_ < salvage.table().from() || (!to_.empty() && from_ >= to_))
            throw ClientStatus(pb::STATUS_ESTALE, "the rows have moved to another group");
        salvage.for_each_row([&](std::string_view key, const RowView& row) {
            must(add_row(key, row.value, row.lease != 0, sink));
            must(between());
        });
        must(give(sink));
        has_all_ = true;
        from_ = to_;
    });
}

ClientStatus TableExport::read_range(Client& rows, const Sink& sink, const std::function<ClientStatus()>& between) {
    pb::Query query;
    query.mutable_export_state();
    while (true) {
        const Message reply = ask_cluster(rows, message_of(query));
        is_damaged_ = status_of_reply(reply).code() == pb::STATUS_EIO;
        if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
        const pb::QueryResult& result = reply->query_result();
        const Payload piece = reply.payload.flat();
        if (const ClientStatus status = read_piece(piece.flat_view(), sink); !status.ok()) return status;
        if (!result.more()) break;
        if (const ClientStatus status = between(); !status.ok()) return status;
        query.mutable_export_state()->set_export_id(result.export_id());
        query.mutable_export_state()->set_piece(query.export_state().piece() + 1);
    }
    if (!has_all_) return ClientStatus(pb::STATUS_CORRUPTED, "the table export is truncated");
    if (const ClientStatus status = give(sink); !status.ok()) return status;
    from_ = to_;
    return {};
}

// The records of a table's state up to its last row (actors/range/table_snapshot.h); what follows is in no backup.
ClientStatus TableExport::read_piece(std::string_view piece, const Sink& sink) {
    StateDecoder in(piece);
    while (!has_all_ && !in.at_end()) {
        const auto kind = static_cast<TableRecord>(in.byte());
        if (has_header_ == (kind == TableRecord::kHeader))
            return ClientStatus(pb::STATUS_CORRUPTED, "the table export has a missing or duplicate header");
        if (kind == TableRecord::kHeader) {
            if (const ClientStatus status = read_header(in); !status.ok()) return status;
        } else if (kind == TableRecord::kLease) {
            for (int i = 0; i < 2; ++i) in.number();
        } else if (kind == TableRecord::kRow) {
            const std::string_view key = in.text(RowTable::kKeyBytesMax);
            const std::string_view value = in.text(RowTable::kValueBytesMax);
            for (int i = 0; i < 2; ++i) in.number();  // Versions: the restored table has its own.
            const bool is_leased = in.number() != 0;
            if (in.damaged()) break;
            if (const ClientStatus status = add_row(key, value, is_leased, sink); !status.ok()) return status;
        } else {
            has_all_ = true;
        }
    }
    return in.damaged() ? ClientStatus(pb::STATUS_CORRUPTED, "a record of the table export is truncated")
                        : ClientStatus();
}

ClientStatus TableExport::read_header(StateDecoder& in) {
    has_header_ = true;
    const uint64_t format = in.number();
    if (format < kTableFormatVersion || format > kTableFormatVersionWithEpoch) {
        return ClientStatus(pb::STATUS_INVALID_ARGUMENT,
                            "the cluster runs a newer version than this program; upgrade the program");
    }
    for (int i = 0; i < 7; ++i) in.number();  // Settings and versions.
    const std::string_view first = in.text(RowTable::kKeyBytesMax);
    to_ = in.text(RowTable::kKeyBytesMax);
    bool has_next = first <= from_ && (to_.empty() || from_ < to_);
    if (format >= kTableFormatVersionWithMerges) {
        in.number();                              // The offset of versions.
        has_next = in.number() == 0 && has_next;  // Closed: all rows are another group's, or will be.
        for (int i = 0; i < 2; ++i) in.number();  // Since when, and whose rows are on their way here,
        in.text(RowTable::kKeyBytesMax);          // up to where.
        in.number();                              // The group's life.
        for (uint64_t left = in.number(); left > 0 && !in.damaged(); --left) in.number();  // Those merged before.
    }
    if (format >= kTableFormatVersionWithEpoch) in.number();
    return has_next ? ClientStatus() : ClientStatus(pb::STATUS_ESTALE, "the rows have moved to another group");
}

ClientStatus TableExport::add_row(std::string_view key, std::string_view value, bool is_leased, const Sink& sink) {
    const bool is_ours = key >= from_ && (to_.empty() || key < to_);  // Others may be on their way to it.
    if (is_leased && is_ours) ++leased_rows_;
    if (is_leased || !is_ours || key == kRestoreMark) return {};
    if (bytes_ >= kTablePieceBytes) {
        const bool is_inside_key = filter_ && home_of(key) == home_of(rows_.rows().rbegin()->key());
        if (!is_inside_key || bytes_ >= kBucketBatchBytesMax) {
            if (const ClientStatus status = give(sink, is_inside_key); !status.ok()) return status;
        }
    }
    pb::TableRow* row = rows_.add_rows();
    row->set_key(std::string(key));
    row->set_value(std::string(value));
    bytes_ += key.size() + value.size();
    return {};
}

ClientStatus TableExport::give(const Sink& sink, bool ends_inside_key) {
    bytes_ = 0;
    if (!rows_.rows().empty()) last_given_ = rows_.rows().rbegin()->key();
    if (filter_) {
        if (const ClientStatus status = filter_(&rows_, ends_inside_key); !status.ok()) return status;
    }
    if (rows_.rows().empty()) return {};
    ++given_;
    const ClientStatus status = sink(rows_.SerializeAsString(), static_cast<uint64_t>(rows_.rows_size()));
    rows_.Clear();
    return status;
}

}  // namespace sandstore
