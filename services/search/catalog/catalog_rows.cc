#include "services/search/catalog/catalog_rows.h"

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/index/templates.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kSettingsKey = "settings";
constexpr std::string_view kIndexRows = "index/";
constexpr std::string_view kMappingRows = "mapping/";
constexpr std::string_view kCreateRows = "create/";
constexpr std::string_view kRecordRows = "record/";
constexpr std::string_view kTaskRows = "task/";
constexpr std::string_view kTemplateRows[] = {"legacy/", "composable/", "component/"};  // By TemplateKind.
constexpr std::string_view kSettingsMagic = "SSCS\x01";
constexpr std::string_view kRecordMagic = "SSCR\x01";
constexpr std::string_view kTaskMagic = "SSCT\x01";

// The limits of a table's row and of one ChangeRows, with room for the head.
constexpr size_t kRowBytesMax = size_t{1} << 20;
constexpr size_t kChangeBytesMax = size_t{3} << 20;
constexpr int kChangedRowsMax = 990;

ByteReader open_row(std::string_view key, std::string_view value, std::string_view magic) {
    if (!value.starts_with(magic)) {
        corrupt("the row [", key, "] of the search catalog is damaged or has a format of a later release");
    }
    return ByteReader(value.substr(magic.size()));
}

std::string encode_cluster_settings(const ClusterSettings& settings) {
    std::string bytes(kSettingsMagic);
    ByteWriter out(&bytes);
    encode_settings(settings.persistent, &out);
    encode_settings(settings.transient, &out);
    return bytes;
}

ClusterSettings decode_cluster_settings(std::string_view bytes) {
    ByteReader in = open_row(kSettingsKey, bytes, kSettingsMagic);
    const FlatSettings known = ClusterSettings().defaults();
    FlatSettings scopes[] = {decode_settings(&in), decode_settings(&in)};
    for (FlatSettings& scope : scopes) {  // A node of a later release may have added others.
        std::erase_if(scope, [&](const auto& entry) { return !known.contains(entry.first); });
    }
    return ClusterSettings::from(std::move(scopes[0]), std::move(scopes[1]));
}

std::string encode_task(const ShardTask& task) {
    std::string bytes(kTaskMagic);
    ByteWriter out(&bytes);
    out.boolean(task.kind == ShardTask::Kind::kRemove);
    out.varint(task.shards);
    out.varint(task.version);
    if (!task.index_name.empty()) out.string(task.index_name);  // Earlier releases ignore it.
    return bytes;
}

ShardTask decode_task(std::string_view key, std::string_view bytes) {
    ByteReader in = open_row(key, bytes, kTaskMagic);
    ShardTask task;
    task.kind = in.boolean() ? ShardTask::Kind::kRemove : ShardTask::Kind::kPlace;
    task.shards = static_cast<uint32_t>(in.varint());
    task.version = in.varint();
    if (!in.at_end()) task.index_name = in.string();
    return task;
}

void read_index_rows(const std::string& name, const CatalogRows& rows, Metadata* metadata) {
    const auto definition = rows.find(index_row_key(name));
    const auto mapping = rows.find(str_cat(kMappingRows, name));
    // Only a restore writes one of the two rows without the other.
    if (definition == rows.end() || mapping == rows.end()) return metadata->remove(name);
    auto index = std::make_shared<IndexDefinition>(IndexDefinition::decode(*definition->second, mapping->second));
    if (const IndexPointer old = metadata->find(name); old && old->is_mapping_parsed()) {
        index->share_mapping_with(*old);
        if (!index->is_mapping_parsed()) index->mapping();
    }
    metadata->put(std::move(index));
}

// Calls `on_change` with each key whose value differs, and the value before and after; null stands for none.
template <typename Map, typename Function>
void for_each_difference(const Map& before, const Map& after, const Function& on_change) {
    using Value = const typename Map::mapped_type*;
    for (const auto& [key, value] : before) {
        if (!after.contains(key)) on_change(key, &value, Value(nullptr));
    }
    for (const auto& [key, value] : after) {
        const auto old = before.find(key);
        if (old == before.end() || !(old->second == value))
            on_change(key, old == before.end() ? nullptr : &old->second, &value);
    }
}

class RowWriter {
 public:
    // An empty value removes the row.
    void set(std::string_view prefix, std::string_view name, std::string value) {
        const std::string key = str_cat(prefix, name);
        if (value.size() > kRowBytesMax) {
            const bool is_index = prefix == kIndexRows || prefix == kCreateRows;
            const char* what = prefix == kMappingRows ? "the mapping of index"
                               : is_index             ? "the definition of index"
                               : name.empty()         ? "the cluster settings"
                                                      : "the template";
            illegal_argument(what, " [", name, "] would take ", value.size(), " bytes, but the limit is 1 MiB");
        }
        bytes_ += key.size() + value.size();
        if (bytes_ > kChangeBytesMax || request_.changes_size() >= kChangedRowsMax) {
            illegal_argument("the request changes more than ", kChangedRowsMax, " entries or 3 MiB of the search ",
                             "catalog at once; split it into requests for fewer indices or templates");
        }
        pb::ChangeRows::Change& change = *request_.add_changes();
        if (value.empty()) {
            change.mutable_remove()->set_from(key);
            change.mutable_remove()->set_to(key + '\0');
        } else {
            change.mutable_put()->set_key(key);
            change.mutable_put()->set_value(std::move(value));
        }
    }
    pb::ChangeRows take() { return std::move(request_); }

 private:
    pb::ChangeRows request_;
    size_t bytes_ = 0;
};

}  // namespace

std::string index_row_key(std::string_view index) {
    return str_cat(kIndexRows, index);
}

CatalogState with_rows(const CatalogState& before, const CatalogRows& rows, const std::set<std::string>& changed) {
    CatalogState state = before;
    for (const std::string& key : changed) {
        const auto row = rows.find(key);
        const std::string* value = row == rows.end() ? nullptr : row->second.get();
        const size_t name_at = key.find('/') + 1;  // 0 without a slash.
        const std::string_view prefix(key.data(), name_at);
        const std::string name = key.substr(name_at);
        if (key == kCatalogHeadKey) {
            state.head = value == nullptr ? "" : *value;
        } else if (key == kSettingsKey) {
            state.metadata.settings = value == nullptr ? ClusterSettings() : decode_cluster_settings(*value);
        } else if (prefix == kIndexRows || (prefix == kMappingRows && !changed.contains(index_row_key(name)))) {
            read_index_rows(name, rows, &state.metadata);
        } else if (prefix == kCreateRows) {
            state.creating.erase(name);
            if (value != nullptr)
                state.creating[name] = std::make_shared<IndexDefinition>(IndexDefinition::decode(*value));
        } else if (prefix == kRecordRows) {
            state.metadata.set_record(
                name, value == nullptr ? Json() : Json::parse(open_row(key, *value, kRecordMagic).rest()));
        } else if (prefix == kTaskRows) {
            state.tasks.erase(name);
            if (value != nullptr) state.tasks[name] = decode_task(key, *value);
        }
        for (size_t kind = 0; kind < std::size(kTemplateRows); ++kind) {
            if (prefix != kTemplateRows[kind]) continue;
            Metadata::Templates& templates = state.metadata.templates(static_cast<TemplateKind>(kind));
            templates.erase(name);
            if (value != nullptr) templates[name] = std::make_shared<Template>(Template::decode(*value));
        }
    }
    return state;
}

pb::ChangeRows rows_between(const CatalogState& before, const CatalogState& after) {
    RowWriter out;
    const auto write_index = [&](const std::string& name, const IndexPointer* old, const IndexPointer* now) {
        out.set(kIndexRows, name, now == nullptr ? "" : (*now)->encode_without_mapping());
        // A row that cannot be read would stop every node from loading the catalog.
        if (now != nullptr) IndexDefinition::decode((*now)->encode());
        if (old != nullptr && now != nullptr && (*old)->mapping_text() == (*now)->mapping_text()) return;
        out.set(kMappingRows, name, now == nullptr ? "" : (*now)->mapping_text());
    };
    for_each_difference(before.metadata.indices(), after.metadata.indices(), write_index);
    for_each_difference(before.creating, after.creating, [&](const std::string& name, auto, const IndexPointer* now) {
        out.set(kCreateRows, name, now == nullptr ? "" : (*now)->encode());
    });
    for_each_difference(before.tasks, after.tasks, [&](const std::string& uuid, auto, const ShardTask* now) {
        out.set(kTaskRows, uuid, now == nullptr ? "" : encode_task(*now));
    });
    const auto write_record = [&](const std::string& key, auto, const std::shared_ptr<const Json>* now) {
        out.set(kRecordRows, key, now == nullptr ? "" : str_cat(kRecordMagic, (*now)->dump()));
    };
    for_each_difference(before.metadata.records, after.metadata.records, write_record);
    for (size_t number = 0; number < std::size(kTemplateRows); ++number) {
        const auto kind = static_cast<TemplateKind>(number);
        const auto write_template = [&](const std::string& name, auto, const std::shared_ptr<const Template>* now) {
            out.set(kTemplateRows[number], name, now == nullptr ? "" : (*now)->encode());
        };
        for_each_difference(before.metadata.templates(kind), after.metadata.templates(kind), write_template);
    }
    std::string settings = encode_cluster_settings(after.metadata.settings);
    if (settings != encode_cluster_settings(before.metadata.settings)) out.set(kSettingsKey, "", std::move(settings));
    return out.take();
}

}  // namespace sandstore::search
