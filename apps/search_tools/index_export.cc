// Reads search for a backup. Each shard comes from one replica's pinned reader, one page at a time.
#include <algorithm>

#include "actors/table/search_tables.h"
#include "apps/search_tools/search_connection.h"
#include "apps/search_tools/tools.h"
#include "search/index/records.h"
#include "search/index/templates.h"
#include "services/search/core/backup_rows.h"

namespace sandstore::search {
namespace {

constexpr size_t kMetadataPieceBytes = size_t{4} << 20;
constexpr uint64_t kExportPatienceUs = 5'000'000;  // Outlasts an election or a restart.
constexpr uint64_t kExportPauseUs = 250'000;
constexpr int kExportRestartsMax = 10;  // Of one shard, after its replica has failed halfway.
constexpr const char* kDeletedDuringBackup = "it was deleted during the backup";
constexpr TemplateKind kTemplateKindsInOrder[] = {TemplateKind::kComponent, TemplateKind::kComposable,
                                                  TemplateKind::kLegacy};

// The records of single indices stay behind: a restored index gets a new UUID, and no policy.
bool is_backed_up(const Metadata::Records::value_type& record) {
    return record.first.starts_with(kPolicyRecords) || record.first.starts_with(kRepositoryRecords) ||
           record.first.starts_with(kScriptRecords) || record.first.starts_with(kSearchPipelineRecords);
}

class ClusterIndexExport final : public IndexExport {
 public:
    explicit ClusterIndexExport(ClientOptions options) : options_(std::move(options)) {}

    Result<std::vector<std::string>> begin() override {
        std::vector<std::string> entries;
        const ClientStatus status = catch_search_errors([&] {
            catalog_ = connection_.emplace(options_).read_catalog();
            const Metadata& metadata = catalog_->metadata;
            const auto has_templates = [&](TemplateKind kind) { return !metadata.templates(kind).empty(); };
            if (!metadata.settings.persistent.empty() || !metadata.settings.transient.empty() ||
                std::ranges::any_of(kTemplateKindsInOrder, has_templates) ||
                std::ranges::any_of(metadata.records, is_backed_up)) {
                entries.emplace_back(kSearchMetadataEntry);
            }
            for (const auto& entry : metadata.indices()) entries.push_back(str_cat(kIndexEntryPrefix, entry.first));
            return ClientStatus();
        });
        if (!status.ok()) return status;
        return entries;
    }

    ClientStatus give(const std::string& entry, const Output& output) override {
        return catch_search_errors([&] {
            if (entry == kSearchMetadataEntry) return give_metadata(output);
            return give_index(catalog_->metadata.get(entry.substr(kIndexEntryPrefix.size())), output);
        });
    }

 private:
    struct Shard {
        uint32_t group = 0;
        ReplicaAnswer answer;  // The latest; of a failure, with the reasons of all replicas.
    };

    ClientStatus give_metadata(const Output& output) const {
        pb::RowsRead rows;
        size_t bytes = 0;
        for (const TemplateKind kind : kTemplateKindsInOrder) {
            for (const auto& entry : catalog_->metadata.templates(kind)) {
                add_backup_row(&rows, kBackupTemplateKey, entry.second->encode());
                bytes += rows.rows().rbegin()->value().size();
                if (bytes < kMetadataPieceBytes) continue;
                bytes = 0;
                ClientStatus status = output.add(std::exchange(rows, {}).SerializeAsString(), 0);
                if (!status.ok()) return status;
            }
        }
        for (const auto& record : catalog_->metadata.records) {
            if (!is_backed_up(record)) continue;
            std::string value;
            ByteWriter(&value).string(record.first);
            record.second->append_to(&value);
            bytes += value.size();
            add_backup_row(&rows, kBackupRecordKey, std::move(value));
            if (bytes < kMetadataPieceBytes) continue;
            bytes = 0;
            ClientStatus status = output.add(std::exchange(rows, {}).SerializeAsString(), 0);
            if (!status.ok()) return status;
        }
        std::string settings;
        ByteWriter out(&settings);
        encode_settings(catalog_->metadata.settings.persistent, &out);
        encode_settings(catalog_->metadata.settings.transient, &out);
        add_backup_row(&rows, kBackupSettingsKey, std::move(settings));
        return output.add(rows.SerializeAsString(), 0);
    }

    ClientStatus give_index(const IndexPointer& index, const Output& output) {
        const std::string path = str_cat(kIndexEntryPrefix, index->name);
        if (index->settings().values.contains(kRestoreSetting)) {
            const ClientStatus status =
                output.omit(path, str_cat("the restore of index ", index->name, " has not finished"), true);
            return status.ok() ? ClientStatus(pb::STATUS_ENOENT) : status;
        }
        given_version_ = 0;
        for (uint32_t number = 0; number < index->settings().shards; ++number) {
            Shard shard;
            ClientStatus status = give_shard(*index, number, output, &shard);
            if (status.ok() && shard.answer.outcome != ReplicaAnswer::Outcome::kOk) {
                status = output.omit(
                    str_cat(path, "/", number),
                    str_cat("shard ", number, " of index ", index->name, " cannot be read: ", shard.answer.text),
                    shard.answer.outcome == ReplicaAnswer::Outcome::kDamaged);
            }
            if (!status.ok()) return status;
        }
        return {};
    }

    // Gives all of the shard's documents or, if `shard` ends with a failure, none.
    ClientStatus give_shard(const IndexDefinition& index, uint32_t number, const Output& output, Shard* shard) {
        for (int restarts = 0;; ++restarts) {
            ClientStatus status = pin(index, number, output, shard);
            if (status.ok()) status = give_definition(index, output);
            if (!status.ok() || shard->answer.outcome != ReplicaAnswer::Outcome::kOk) return status;
            size_t pieces = 0;
            while (shard->answer.outcome == ReplicaAnswer::Outcome::kOk) {
                const ExportReply page = ExportReply::decode(shard->answer.text);
                pb::RowsRead rows;
                for (const StoredDocument& document : page.documents) add_document_row(&rows, document);
                if (!page.documents.empty()) {
                    ++pieces;
                    status = output.add(rows.SerializeAsString(), page.documents.size());
                }
                if (status.ok()) status = output.between();
                if (!status.ok() || page.cursor.empty()) return status;
                shard->answer = ask(shard->group, shard->answer.node, page.cursor);
            }
            if (restarts == kExportRestartsMax || !output.take_back(pieces)) {
                if (!latest_of(index)) return ClientStatus(pb::STATUS_ENOENT, kDeletedDuringBackup);
                return ClientStatus(pb::STATUS_UNAVAILABLE, str_cat("shard ", number, " failed on ", shard->answer.node,
                                                                    " while it was read: ", shard->answer.text));
            }
        }
    }

    // Reads the first page from any data replica.
    ClientStatus pin(const IndexDefinition& index, uint32_t number, const Output& output, Shard* shard) {
        cluster::Router& router = connection_->router();
        const uint64_t until_us = router.now_us() + patience_us_;
        while (true) {
            if (ClientStatus status = output.between(); !status.ok()) return status;
            const std::vector<pb::Group> groups = connection_->wait(router.groups(shard_table(index.uuid, number)));
            if (groups.empty()) {
                shard->answer = {"", ReplicaAnswer::Outcome::kDamaged, false, "its table is missing"};
                return {};
            }
            shard->group = groups.front().id();
            std::string reasons;
            bool is_lost = true;
            for (const std::string& node : data_nodes_of(groups.front())) {
                shard->answer = ask(shard->group, node, "");
                if (shard->answer.outcome == ReplicaAnswer::Outcome::kOk) return {};
                is_lost = is_lost && shard->answer.outcome == ReplicaAnswer::Outcome::kDamaged;
                str_append(&reasons, reasons.empty() ? "" : "; ", node, ": ", shard->answer.text);
            }
            shard->answer.text = reasons.empty() ? "it has no data replica" : reasons;
            shard->answer.outcome = is_lost ? ReplicaAnswer::Outcome::kDamaged : ReplicaAnswer::Outcome::kUnavailable;
            if (router.now_us() >= until_us) {
                patience_us_ = 0;  // An outage usually affects many shards, and has been waited for once.
                return {};
            }
            connection_->pause(kExportPauseUs);
            connection_->learn_nodes();
        }
    }

    // The catalog is read after a shard is pinned, so the mapping has the fields of all its documents.
    ClientStatus give_definition(const IndexDefinition& index, const Output& output) {
        const IndexPointer latest = latest_of(index);
        if (!latest) return ClientStatus(pb::STATUS_ENOENT, kDeletedDuringBackup);
        if (std::exchange(given_version_, latest->version) == latest->version) return {};
        pb::RowsRead rows;
        add_backup_row(&rows, "", latest->encode());
        return output.add(rows.SerializeAsString(), 0);
    }

    IndexPointer latest_of(const IndexDefinition& index) {
        IndexPointer latest = connection_->read_catalog()->metadata.find(index.name);
        return latest && latest->uuid == index.uuid ? latest : nullptr;
    }

    ReplicaAnswer ask(uint32_t group, const std::string& node, const std::string& cursor) {
        return connection_->wait(
            connection_->ask_replica(group, node, ShardRequest::Kind::kExport, ExportRequest{cursor}.encode()));
    }

    const ClientOptions options_;
    std::optional<SearchConnection> connection_;
    CatalogPointer catalog_;      // As of begin().
    uint64_t given_version_ = 0;  // Of the current index's definition.
    uint64_t patience_us_ = kExportPatienceUs;
};

}  // namespace

std::unique_ptr<IndexExport> make_index_export(const ClientOptions& options) {
    return std::make_unique<ClusterIndexExport>(options);
}

}  // namespace sandstore::search
