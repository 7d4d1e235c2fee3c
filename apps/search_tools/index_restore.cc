// Restores search from a backup, by the steps in services/search/core/index_staging.h.
#include <algorithm>
#include <cstdio>

#include "actors/table/search_tables.h"
#include "apps/common/files.h"
#include "apps/search_tools/search_connection.h"
#include "apps/search_tools/tools.h"
#include "runtime/one_line.h"
#include "search/index/index_expression.h"
#include "search/index/records.h"
#include "search/index/templates.h"
#include "services/search/core/backup_rows.h"
#include "services/search/core/index_staging.h"
#include "services/search/core/shard_client.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kRestorePauseUs = 500'000;

void print_restore_notice(std::string_view text) {
    std::fprintf(stderr, "sandstore: notice: %s\n", one_line(text).c_str());
}

class ClusterIndexRestore final : public IndexRestore {
 public:
    ClusterIndexRestore(ClientOptions options, std::string backup_id)
        : options_(std::move(options)), backup_id_(std::move(backup_id)) {}

    Result<State> plan(const std::string& source, const std::string& target) override {
        State state = State::kAbsent;
        const ClientStatus status = catch_search_errors([&] {
            check_index_name(target);
            connect();
            Item item;
            item.target = target;
            item.mark = str_cat(backup_id_, " ", source);
            const MetadataPointer metadata = connection_->wait(catalog_->read_latest());
            item.staged = metadata->find(target);
            if (item.staged || metadata->aliases().contains(target)) state = State::kInUse;
            if (item.staged && item.staged->settings().values.contains(kRestoreSetting)) {
                const std::string mark = item.staged->settings().values.find(kRestoreSetting)->second.text();
                if (mark != item.mark) {
                    return ClientStatus(pb::STATUS_EEXIST,
                                        str_cat("another restore into it was interrupted; resume that with --backup=",
                                                one_line(mark.substr(0, mark.find(' '))), ", or delete the index"));
                }
                state = State::kBegun;
            }
            if (state != State::kInUse) items_[str_cat(kIndexEntryPrefix, source)] = std::move(item);
            return ClientStatus();
        });
        if (!status.ok()) return status;
        return state;
    }

    ClientStatus add(const std::string& entry, std::string_view piece) override {
        return catch_search_errors([&] {
            connect();
            pb::RowsRead rows;
            if (!rows.ParseFromArray(piece.data(), static_cast<int>(piece.size()))) corrupt("its rows cannot be read");
            if (entry == kSearchMetadataEntry) {
                metadata_rows_.MergeFrom(rows);
            } else if (rows.rows_size() == 1 && rows.rows(0).key().empty()) {
                stage(IndexDefinition::decode(rows.rows(0).value()), &items_.at(entry));
            } else if (!rows.rows().empty()) {
                add_documents(rows, &items_.at(entry));
            }
            return ClientStatus();
        });
    }

    ClientStatus finish() override {
        const ClientStatus status = catch_search_errors([&] {
            for (const pb::TableRow& row : metadata_rows_.rows()) {
                if (row.key() == kBackupTemplateKey) add_template(Template::decode(row.value()));
                if (row.key() == kBackupSettingsKey) add_settings(row.value());
                if (row.key() == kBackupRecordKey) add_record(row.value());
            }
            return ClientStatus();
        });
        if (!status.ok()) return ClientStatus(status.code, str_cat("search templates and settings: ", status.message));
        for (auto& entry : items_) {
            Item& item = entry.second;
            if (!item.saved) continue;  // It was deleted while a stream was written.
            const ClientStatus published = catch_search_errors([&] {
                publish(&item);
                return ClientStatus();
            });
            if (published.ok()) continue;
            return ClientStatus(published.code, str_cat("index ", item.target, ": ", published.message));
        }
        return {};
    }

    void abandon() override {
        for (const auto& entry : items_) {
            if (!entry.second.is_new) continue;
            (void)catch_search_errors([&] {
                change([index = entry.second.staged](Metadata* draft) {
                    draft->remove(same_index_in(*draft, *index)->name);
                });
                return ClientStatus();
            });
        }
    }

 private:
    struct Item {
        std::string target;
        std::string mark;
        IndexPointer saved;   // The backup's latest definition so far.
        IndexPointer staged;  // In the cluster.
        uint64_t documents = 0;
        bool is_new = false;  // This run has created it.
    };

    void connect() {
        if (shards_) return;
        cluster::Router& router = connection_.emplace(options_).router();
        if (connection_->feature_level() < kSearchLevel) {
            illegal_argument("search needs feature level ", kSearchLevel,
                             ": upgrade all nodes, then run `sandstore cluster raise-features`");
        }
        Catalog::Options options = connection_->catalog_options();
        options.feature_level = connection_->feature_level();
        catalog_.emplace(router, std::move(options));
        shards_.emplace(router, [this](IndexPointer index, const std::string& mapping) {
            return catalog_->update_mapping(std::move(index), Json::parse(mapping));
        });
    }

    MetadataPointer change(Catalog::Edit edit) { return connection_->wait(catalog_->change(std::move(edit))); }

    void stage(IndexDefinition saved, Item* item) {
        saved.settings().require_analysis_version(analysis_version_at(connection_->feature_level()));
        item->saved = std::make_shared<IndexDefinition>(std::move(saved));
        const std::string uuid = item->staged ? item->staged->uuid : catalog_->new_uuid();
        IndexDefinition next = while_restoring(with_identity(*item->saved, item->target, uuid), item->mark);
        if (item->staged) {
            const MetadataPointer metadata = change([next](Metadata* draft) {
                IndexDefinition changed = next;
                changed.version = same_index_in(*draft, next)->version;
                draft->put_next_version(std::move(changed));
            });
            item->staged = same_index_in(*metadata, next);
            return;
        }
        next.version = 1;
        item->staged = connection_->wait(catalog_->add_index(std::make_shared<IndexDefinition>(std::move(next))));
        // An interrupted run may have left the intent to create the index, which add_index() has now carried out.
        const auto mark = item->staged->settings().values.find(kRestoreSetting);
        if (mark == item->staged->settings().values.end() || mark->second.text() != item->mark) {
            illegal_argument("another client has created it after the restore had started");
        }
        item->is_new = true;
    }

    void add_documents(const pb::RowsRead& rows, Item* item) {
        if (!item->saved) corrupt("its documents come before its definition");
        for (const auto& [shard, writes] : restoring_writes(*item->staged, rows)) {
            const std::vector<WriteResult> results = write(*item, shard, writes, false);
            check_restored(writes, results);
            item->documents += results.size();
        }
    }

    // Repeating the writes is harmless, so overload and outages are waited out.
    std::vector<WriteResult> write(const Item& item, uint32_t shard, const std::vector<WriteItem>& writes,
                                   bool refresh) {
        const uint64_t until_us = connection_->router().now_us() + options_.timeout_us;
        ShardWriteOptions options;
        options.refresh = refresh;
        options.timeout_us = options_.timeout_us / 4;
        while (true) {
            ShardWriteOutcome outcome = connection_->wait(shards_->write(item.staged, shard, writes, options));
            if (!outcome.error) return std::move(outcome.results);
            same_index_in(*connection_->wait(catalog_->read_latest()), *item.staged);
            const bool gives_up = interrupted() || connection_->router().now_us() >= until_us;
            if (outcome.error->status < 429 || gives_up) throw Error(*outcome.error);
            connection_->pause(kRestorePauseUs);
            connection_->learn_nodes();
        }
    }

    void publish(Item* item) {
        for (uint32_t shard = 0; shard < item->staged->settings().shards; ++shard) write(*item, shard, {}, true);
        IndexDefinition saved = with_identity(*item->saved, item->target, item->staged->uuid);
        // A copy next to the original would double the results of their aliases.
        const bool drops_aliases = item->target != item->saved->name && !saved.aliases.empty();
        if (drops_aliases) saved.aliases.clear();
        const auto notices = std::make_shared<std::vector<std::string>>();
        change([saved, notices](Metadata* draft) { *notices = publish_staged(draft, saved.name, saved); });
        item->is_new = false;
        std::fputs(str_cat("index ", one_line(item->target), " restored: ", item->documents, " documents\n").c_str(),
                   stderr);
        if (drops_aliases) notices->emplace_back("aliases are not restored under a new name");
        if (!saved.is_open()) notices->emplace_back("it is closed, as it was in the backup");
        for (const std::string& notice : *notices) print_restore_notice(str_cat("index ", item->target, ": ", notice));
    }

    void add_template(const Template& saved) {
        try {
            change([saved](Metadata* draft) {
                const Metadata::Templates& existing = draft->templates(saved.kind);
                const auto found = existing.find(saved.name);
                if (found == existing.end()) return put_template(draft, saved, true);
                if (found->second->text != saved.text) illegal_argument("the cluster has another one of that name");
            });
        } catch (const Error& error) {
            if (error.status != 400) throw;
            print_restore_notice(str_cat("template ", saved.name, " is not restored: ", error.reason));
        }
    }

    void add_record(std::string_view encoded) {
        ByteReader in(encoded);
        const std::string key(in.string());
        const Json value = Json::parse(in.rest());
        const MetadataPointer metadata = change([key, value](Metadata* draft) {
            if (!draft->records.contains(key)) draft->set_record(key, value);
        });
        std::string saved_text;
        std::string own_text;
        value.append_to(&saved_text);
        if (const auto own = metadata->records.find(key); own != metadata->records.end())
            own->second->append_to(&own_text);
        if (own_text != saved_text)
            print_restore_notice(str_cat(key, " is not restored: the cluster has another one of that name"));
        if (key.starts_with(kPolicyRecords) && !items_.empty())
            print_restore_notice(str_cat("lifecycle ", key, " manages no restored index until you add it again"));
    }

    void add_settings(std::string_view encoded) {
        ByteReader in(encoded);
        const FlatSettings persistent = decode_settings(&in);
        const FlatSettings transient = decode_settings(&in);
        const MetadataPointer metadata = change([persistent, transient](Metadata* draft) {
            const ClusterSettings& own = draft->settings;
            const auto merged = [&own](FlatSettings scope, const FlatSettings& saved) {
                for (const auto& [name, value] : saved) {
                    if (!own.persistent.contains(name) && !own.transient.contains(name)) scope.emplace(name, value);
                }
                return scope;
            };
            draft->settings =
                ClusterSettings::from(merged(own.persistent, persistent), merged(own.transient, transient));
        });
        const auto report = [](const FlatSettings& saved, const FlatSettings& own) {
            for (const auto& [name, value] : saved) {
                if (const auto found = own.find(name); found == own.end() || found->second != value)
                    print_restore_notice(str_cat("setting ", name, " is not restored: the cluster has its own value"));
            }
        };
        report(persistent, metadata->settings.persistent);
        report(transient, metadata->settings.transient);
    }

    const ClientOptions options_;
    const std::string backup_id_;
    std::optional<SearchConnection> connection_;
    std::optional<Catalog> catalog_;
    std::optional<ShardClient> shards_;
    std::map<std::string, Item> items_;  // By the name of the backup's entry.
    pb::RowsRead metadata_rows_;         // Kept until finish(), because a stream may turn out to be damaged.
};

}  // namespace

std::unique_ptr<IndexRestore> make_index_restore(const ClientOptions& options, std::string backup_id) {
    return std::make_unique<ClusterIndexRestore>(options, std::move(backup_id));
}

}  // namespace sandstore::search
