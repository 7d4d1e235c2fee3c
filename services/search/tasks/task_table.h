// The table search:tasks, which the first write creates:
//
//   running/KEY   a running task. The row is leased, so it ends when the task's node stops renewing it.
//   result/KEY    the task's result. Until it has one, the failure that applies if its node is lost.
//   lifecycle     the number and time of the last round of lifecycle policies.
//
// Values are JSON. The tasks throw Error: 503 without a majority of the masters, and 429 on a full disk.
#pragma once

#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "search/base/json.h"
#include "services/cluster/job_lease.h"
#include "services/search/catalog/catalog_errors.h"

namespace sandstore::search {

class TaskTable {
 public:
    explicit TaskTable(cluster::Router& router) : rows_(router, kSearchTasksTable) {}

    const cluster::Rows& rows() const { return rows_; }
    Task<pb::TableRow> get(std::string key) { return with_catalog_errors(rows_.get(std::move(key))); }
    Task<std::vector<pb::TableRow>> list(const std::string& prefix, bool keys_only) {
        return with_catalog_errors(rows_.list(prefix, behind_prefix(prefix), keys_only));
    }
    Task<pb::RowsChanged> change(pb::ChangeRows request) {
        return with_catalog_errors(rows_.change(std::move(request)));
    }

    static std::string encode(const Json& value) { return str_cat(kMagic, value.dump()); }
    static Json value_of(const pb::TableRow& row) {
        if (!row.value().starts_with(kMagic))
            corrupt("the row [", row.key(), "] of the table of tasks is damaged or has a format of a later release");
        return Json::parse(std::string_view(row.value()).substr(kMagic.size()));
    }

 private:
    static constexpr std::string_view kMagic = "SSTK\x01";

    const cluster::Rows rows_;
};

}  // namespace sandstore::search
