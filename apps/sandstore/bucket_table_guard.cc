#include "apps/sandstore/bucket_table_guard.h"

#include <algorithm>
#include <utility>

#include "actors/objects/bucket_name.h"
#include "client/table.h"
#include "messages/buckets.pb.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kRangeProbeUs = 10'000'000;  // Much longer than an election.

bool is_unreachable(const ClientStatus& status) {
    return status.code == pb::STATUS_UNAVAILABLE || status.code == pb::STATUS_DEADLINE_EXCEEDED;
}

// Reads one row of every range.
ClientStatus probe_ranges(Table& table) {
    pb::KeyRange rest = Table::all();
    do {
        const Result<pb::KeyRange> part = table.first_part(rest);
        if (!part.ok()) return part.status();
        if (const Result<pb::RowsRead> rows = table.read(*part, 1, true); !rows.ok()) return rows.status();
        rest.set_from(part->to());
    } while (!rest.from().empty());
    return {};
}

ClientStatus check_bucket_list(Client& client) {
    pb::KeyRange names;
    names.set_from("0");  // Only the mark of an interrupted restore sorts before the names of buckets.
    const Result<pb::RowsRead> rows = Table(client, kBucketsTable).read(names, 1, true);
    if (!rows.ok() || rows->rows().empty()) return rows.status();
    return ClientStatus(
        pb::STATUS_EPERM,
        "this table lists the S3 buckets and is healthy; changing it can make their objects unreachable. Use "
        "`sandstore s3` to manage buckets, or --force to change the table anyway");
}

ClientStatus check_bucket_table(Client& client, const std::string& name) {
    const std::string bucket(bucket_of_table(name));
    const Result<std::optional<pb::TableRow>> row = Table(client, kBucketsTable).get(bucket);
    if (row.ok()) {
        pb::Bucket settings;
        if (!row->has_value()) return {};
        const bool is_known = settings.ParseFromString((*row)->value());
        if (is_known && (settings.deleted() || !name.ends_with(str_cat(".", settings.id())))) return {};
    } else if (!is_unreachable(row.status())) {  // While the list is unreachable, the table may well be in use.
        return row.status();
    }
    Table table(client, name);
    if (ClientStatus status = probe_ranges(table); !status.ok()) return status;
    return ClientStatus(
        pb::STATUS_EPERM,
        str_cat("this table holds the objects of bucket ", bucket,
                " and is healthy; changing it can destroy them, including locked ones. Use `sandstore s3` to "
                "delete objects or the bucket, or --force to change the table anyway"));
}

}  // namespace

ClientStatus check_is_no_healthy_bucket(ClientOptions options, const std::string& table) {
    if (table != kBucketsTable && !is_bucket_table(table)) return {};
    options.timeout_us = std::min(options.timeout_us, kRangeProbeUs);
    Client client(std::move(options));
    const ClientStatus status = table == kBucketsTable ? check_bucket_list(client) : check_bucket_table(client, table);
    return status.code == pb::STATUS_ENOENT || is_unreachable(status) ? ClientStatus() : status;
}

}  // namespace sandstore
