#include "actors/table/shard_changes.h"

#include <string>
#include <vector>

namespace sandstore {

Outcome change_shard_rows(const pb::ChangeRows& request, uint64_t index, RowTable* rows, pb::RowsChanged* result) {
    if (Outcome outcome = RowTable::check(request); !outcome.ok()) return outcome;
    for (const pb::ChangeRows::Condition& condition : request.conditions()) {
        const PackedRow* found = rows->rows().find(condition.key());
        const std::string_view value = found == nullptr ? std::string_view() : found->unpack().value;
        if (value == condition.value()) continue;
        result->set_refused(true);
        result->mutable_found()->set_key(condition.key());
        result->mutable_found()->set_value(std::string(value));
        return {};
    }
    for (const pb::ChangeRows::Change& change : request.changes()) {
        if (change.has_put()) {
            rows->put_unwatched(change.put().key(), change.put().value(), index);
            continue;
        }
        std::vector<std::string> keys;
        for (auto row = rows->rows().lower_bound(change.remove().from()); row.valid(); row.next()) {
            if (row.key().view() >= change.remove().to() || keys.size() == RowTable::kChangesMax) break;
            keys.emplace_back(row.key().view());
        }
        for (const std::string& key : keys) rows->remove_unwatched(key, index);
    }
    return {};
}

}  // namespace sandstore
