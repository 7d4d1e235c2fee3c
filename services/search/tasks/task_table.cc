#include "services/search/tasks/task_table.h"

#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "services/objects/router.h"
#include "services/search/catalog/catalog_errors.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kTaskRowMagic = "SSTK\x01";

}  // namespace

Task<std::vector<pb::TableRow>> TaskTable::read(std::string from, std::string to, bool keys_only) {
    std::vector<pb::TableRow> rows;
    try {
        for (bool has_more = true; has_more;) {
            Message query;
            pb::ReadRows& wanted = *query->mutable_query()->mutable_read_rows();
            wanted.mutable_range()->set_from(from);
            wanted.mutable_range()->set_to(to);
            wanted.set_keys_only(keys_only);
            Message reply = co_await router_.ask_table(kSearchTasksTable, from, std::move(query));
            pb::RowsRead& page = *reply->mutable_query_result()->mutable_rows();
            for (pb::TableRow& row : *page.mutable_rows()) rows.push_back(std::move(row));
            has_more = page.more() && !rows.empty();
            if (has_more) from = rows.back().key() + '\0';
        }
    } catch (const s3::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw catalog_error(error);
    }
    co_return rows;
}

Task<pb::TableRow> TaskTable::get(std::string key) {
    std::vector<pb::TableRow> rows = co_await read(key, key + '\0', false);
    rows.resize(1);
    co_return std::move(rows[0]);
}

Task<std::vector<pb::TableRow>> TaskTable::list(std::string prefix, bool keys_only) {
    std::string end = behind_prefix(prefix);
    return read(std::move(prefix), std::move(end), keys_only);
}

Task<pb::MutationResult> TaskTable::mutate(pb::Mutation mutation) {
    for (bool is_missing = false;; is_missing = true) {
        try {
            if (is_missing) {
                Message make;
                make->mutable_mutation()->mutable_make_table()->set_name(kSearchTasksTable);
                co_await router_.ask_root(std::move(make), pb::STATUS_EEXIST);
            }
            Message request;
            *request->mutable_mutation() = mutation;
            const Message reply = co_await router_.ask_table(kSearchTasksTable, "", std::move(request));
            co_return reply->mutation_result();
        } catch (const s3::Error& error) {
            if (is_missing || error.code != s3::kNoSuchBucket) throw catalog_error(error);
        }
    }
}

Task<pb::RowsChanged> TaskTable::change(pb::ChangeRows request) {
    pb::Mutation mutation;
    *mutation.mutable_change_rows() = std::move(request);
    const pb::MutationResult result = co_await mutate(std::move(mutation));
    co_return result.rows();
}

Task<uint64_t> TaskTable::lease(uint64_t lease_id, uint64_t lifetime_us) {
    pb::Mutation mutation;
    mutation.mutable_lease_rows()->set_lease_id(lease_id);
    mutation.mutable_lease_rows()->set_lifetime_us(lifetime_us);
    const pb::MutationResult result = co_await mutate(std::move(mutation));
    co_return result.lease_id();
}

Json TaskTable::value_of(const pb::TableRow& row) {
    if (!row.value().starts_with(kTaskRowMagic))
        corrupt("the row [", row.key(), "] of the table of tasks is damaged or has a format of a later release");
    return Json::parse(std::string_view(row.value()).substr(kTaskRowMagic.size()));
}

void TaskTable::add_put(pb::ChangeRows* request, const std::string& key, const Json& value, uint64_t lease_id) {
    pb::TableRow& row = *request->add_changes()->mutable_put();
    row.set_key(key);
    row.set_value(str_cat(kTaskRowMagic, value.dump()));
    row.set_lease_id(lease_id);
}

void TaskTable::add_removal(pb::ChangeRows* request, const std::string& key) {
    pb::KeyRange& range = *request->add_changes()->mutable_remove();
    range.set_from(key);
    range.set_to(key + '\0');
}

void TaskTable::add_condition(pb::ChangeRows* request, const std::string& key, uint64_t version) {
    pb::ChangeRows::Condition& condition = *request->add_conditions();
    condition.set_key(key);
    condition.set_version(version);
}

}  // namespace sandstore::search
