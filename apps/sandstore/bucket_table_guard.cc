#include "apps/sandstore/bucket_table_guard.h"

#include <algorithm>
#include <utility>

#include "actors/objects/bucket_name.h"
#include "actors/root/service_tables.h"
#include "client/table.h"
#include "messages/buckets.pb.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kRangeProbeUs = 10'000'000;  // Much longer than an election.

Result<bool> has_bucket(Client& client, const std::string& table) {
    const Result<std::optional<pb::TableRow>> row = Table(client, kBucketsTable).get(bucket_of_table(table));
    if (!row.ok()) return row.code() == pb::STATUS_ENOENT ? Result<bool>(false) : Result<bool>(row.status());
    const std::optional<pb::TableRow>& record = *row;
    if (!record) return false;
    pb::Bucket bucket;
    if (!bucket.ParseFromString(record->value())) return true;
    return !bucket.deleted() && bucket_table(bucket.name(), bucket.id()) == table;
}

Result<bool> is_in_use(Client& client, const std::string& table) {
    if (is_bucket_table(table)) {
        Result<bool> is_listed = has_bucket(client, table);
        if (!is_listed.ok() || *is_listed) return is_listed;
    }
    const Result<pb::RowsRead> rows = Table(client, table).read(Table::all(), 1, true);
    if (!rows.ok()) return rows.status();
    return !rows->rows().empty();
}

std::string risk_of_changing(const std::string& table) {
    if (table == kBucketsTable) {
        return "this table lists the S3 buckets; changing it can make their objects unreachable. Use `sandstore s3` to "
               "manage buckets";
    }
    if (table == keyspace::kTable) {
        return "this table is written only through the etcd gateway; changing it can destroy all etcd keys and leases. "
               "Use an etcd client or --table=etcd:keys";
    }
    return str_cat("this table holds the objects of bucket ", bucket_of_table(table),
                   "; changing it can destroy them, including locked ones. Use `sandstore s3` to delete objects or to "
                   "reattach the bucket");
}

}  // namespace

ClientStatus check_is_user_table(const std::string& table) {
    if (!is_service_table(table)) return {};
    return ClientStatus(pb::STATUS_EPERM, str_cat(risk_of_changing(table), ", or --force to accept the risk"));
}

ClientStatus check_may_drop(ClientOptions options, const std::string& table) {
    if (!is_service_table(table)) return {};
    options.timeout_us = std::min(options.timeout_us, kRangeProbeUs);
    Client client(std::move(options));
    const Result<bool> used = is_in_use(client, table);
    if (used.ok() && !*used) return {};
    const bool is_unknown = used.code() == pb::STATUS_UNAVAILABLE || used.code() == pb::STATUS_DEADLINE_EXCEEDED;
    return used.ok() || is_unknown ? check_is_user_table(table) : used.status();
}

}  // namespace sandstore
