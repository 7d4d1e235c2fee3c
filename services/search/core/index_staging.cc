#include "services/search/core/index_staging.h"

#include "runtime/one_line.h"
#include "search/index/index_changes.h"
#include "search/index/records.h"
#include "services/search/core/backup_rows.h"

namespace sandstore::search {
namespace {

std::vector<std::string> drop_conflicting_aliases(const Metadata& others, IndexDefinition* index) {
    std::vector<std::string> reasons;
    std::vector<Alias> kept;
    for (Alias& alias : std::exchange(index->aliases, {})) {
        index->aliases = {alias};
        try {
            check_can_add(others, *index);
            kept.push_back(std::move(alias));
        } catch (const Error& error) {
            reasons.push_back(str_cat("alias ", alias.name, " is not restored: ", error.reason));
        }
    }
    index->aliases = std::move(kept);
    return reasons;
}

}  // namespace

IndexDefinition with_identity(IndexDefinition index, const std::string& name, const std::string& uuid) {
    FlatSettings values = index.settings().values;
    values["index.uuid"] = uuid;
    if (name != index.name) values["index.provided_name"] = name;
    index.set_settings(std::move(values));
    index.name = name;
    index.uuid = uuid;
    return index;
}

IndexDefinition while_restoring(IndexDefinition index, const std::string& mark) {
    FlatSettings values = index.settings().values;
    std::erase_if(values, [](const auto& setting) { return setting.first.starts_with("index.blocks."); });
    values[kRestoreSetting] = mark;
    index.set_settings(std::move(values));
    index.aliases.clear();
    index.state = IndexDefinition::State::kClosed;
    return index;
}

IndexPointer same_index_in(const Metadata& metadata, const IndexDefinition& index) {
    IndexPointer found = metadata.find(index.name);
    if (!found || found->uuid != index.uuid) illegal_argument("the index was deleted during the restore");
    return found;
}

std::map<uint32_t, std::vector<WriteItem>> restoring_writes(const IndexDefinition& staged, const pb::RowsRead& rows) {
    std::map<uint32_t, std::vector<WriteItem>> by_shard;
    for (const pb::TableRow& row : rows.rows()) {
        StoredDocument document = document_of_row(row);
        const uint32_t shard = staged.shard_of(document.routing.empty() ? document.id : document.routing);
        WriteItem& write = by_shard[shard].emplace_back();
        write.action = WriteItem::Action::kCreate;
        write.versioning = WriteItem::Versioning::kExternal;
        write.version = document.version;
        write.is_restored = true;  // The mapping may have become stricter since the document was written.
        write.id = std::move(document.id);
        write.routing = std::move(document.routing);
        write.body = std::move(document.source);
    }
    return by_shard;
}

void check_restored(const std::vector<WriteItem>& writes, const std::vector<WriteResult>& results) {
    for (size_t at = 0; at < results.size(); ++at) {
        // A conflict means that an earlier attempt has restored the document.
        if (!results[at].error || results[at].error->status == 409) continue;
        illegal_argument("document ", one_line(writes[at].id), " was refused: ", results[at].error->reason);
    }
}

std::vector<std::string> publish_staged(Metadata* metadata, const std::string& staged_name, IndexDefinition saved) {
    std::string name = std::exchange(saved.name, staged_name);
    IndexDefinition index = *same_index_in(*metadata, saved);
    metadata->remove(staged_name);
    index.name = std::move(name);
    index.set_settings(saved.settings().values);
    index.state = saved.state;
    index.aliases.clear();
    check_can_add(*metadata, index);
    index.aliases = std::move(saved.aliases);
    std::vector<std::string> notices = drop_conflicting_aliases(*metadata, &index);
    metadata->put_next_version(std::move(index));
    return notices;
}

}  // namespace sandstore::search
