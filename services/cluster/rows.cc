#include "services/cluster/rows.h"

namespace sandstore::cluster {

Task<std::vector<pb::TableRow>> Rows::list(std::string from, std::string to, bool keys_only) const {
    std::vector<pb::TableRow> rows;
    try {
        for (bool has_more = true; has_more;) {
            Message query;
            pb::ReadRows& wanted = *query->mutable_query()->mutable_read_rows();
            wanted.mutable_range()->set_from(from);
            wanted.mutable_range()->set_to(to);
            wanted.set_keys_only(keys_only);
            wanted.set_with_heartbeats(true);
            Message reply = co_await router_.ask_table(table_, from, std::move(query));
            pb::RowsRead& page = *reply->mutable_query_result()->mutable_rows();
            for (pb::TableRow& row : *page.mutable_rows()) rows.push_back(std::move(row));
            has_more = page.more() && !rows.empty();
            if (has_more) from = rows.back().key() + '\0';
        }
    } catch (const Error& error) {
        if (error.code != kNoSuchTable) throw;
    }
    co_return rows;
}

Task<pb::TableRow> Rows::get(std::string key) const {
    std::vector<pb::TableRow> rows = co_await list(key, key + '\0', false);
    rows.resize(1);
    co_return std::move(rows[0]);
}

Task<pb::MutationResult> Rows::mutate(Message request) const {
    for (bool is_missing = false;; is_missing = true) {
        if (is_missing) co_await router_.create_table(table_);
        try {
            const Message reply = co_await router_.ask_table(table_, "", request.clone());
            co_return reply->mutation_result();
        } catch (const Error& error) {
            if (is_missing || error.code != kNoSuchTable) throw;
        }
    }
}

Task<pb::RowsChanged> Rows::change(pb::ChangeRows request) const {
    Message message;
    *message->mutable_mutation()->mutable_change_rows() = std::move(request);
    const pb::MutationResult result = co_await mutate(std::move(message));
    co_return result.rows();
}

Task<pb::RowsChanged> Rows::remove(const std::string& key) const {
    pb::ChangeRows request;
    add_removal(&request, key);
    return change(std::move(request));
}

Task<bool> Rows::send_heartbeat(pb::TableRow row) const {
    Message query;
    pb::ReadRows& wanted = *query->mutable_query()->mutable_read_rows();
    wanted.mutable_range()->set_from(row.key());
    wanted.mutable_range()->set_to(row.key() + '\0');
    wanted.set_keys_only(true);
    wanted.set_with_heartbeats(true);
    *wanted.mutable_heartbeat() = row;
    try {
        const Message reply = co_await router_.ask_table(table_, row.key(), std::move(query));
        co_return reply->query_result().rows().heartbeat_accepted();
    } catch (const Error& error) {
        if (error.code != kNoSuchTable) throw;
    }
    co_return false;
}

Task<uint64_t> Rows::lease(uint64_t lease_id, uint64_t lifetime_us) const {
    Message message;
    message->mutable_mutation()->mutable_lease_rows()->set_lease_id(lease_id);
    message->mutable_mutation()->mutable_lease_rows()->set_lifetime_us(lifetime_us);
    const pb::MutationResult result = co_await mutate(std::move(message));
    co_return result.lease_id();
}

void add_put(pb::ChangeRows* request, const std::string& key, std::string value, uint64_t lease_id) {
    pb::TableRow& row = *request->add_changes()->mutable_put();
    row.set_key(key);
    row.set_value(std::move(value));
    row.set_lease_id(lease_id);
}

void add_removal(pb::ChangeRows* request, const std::string& key) {
    pb::KeyRange& range = *request->add_changes()->mutable_remove();
    range.set_from(key);
    range.set_to(key + '\0');
}

void add_condition(pb::ChangeRows* request, const std::string& key, uint64_t version) {
    pb::ChangeRows::Condition& condition = *request->add_conditions();
    condition.set_key(key);
    condition.set_version(version);
}

}  // namespace sandstore::cluster
