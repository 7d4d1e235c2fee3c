#include "services/search/catalog/catalog.h"

#include "actors/table/search_tables.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/text/base64.h"
#include "search/index/index_changes.h"
#include "search/index/index_expression.h"
#include "search/index/later_features.h"
#include "services/search/catalog/index_lifecycle.h"

namespace sandstore::search {
namespace {

constexpr size_t kUuidLetters = 22;
constexpr int kCreateAttemptsMax = 8;  // Each further one follows a concurrent creation or deletion of the same name.
constexpr int kLevelReadsMax = 40;
constexpr uint64_t kLevelReadPauseUs = 50'000;

MetadataPointer metadata_of(const CatalogPointer& state) {
    return {state, &state->metadata};
}

std::string make_index_uuid(const cluster::World& world) {
    std::string uuid = world.random(kUuidLetters);
    for (char& letter : uuid) letter = kBase64UrlAlphabet[static_cast<uint8_t>(letter) % kBase64UrlAlphabet.size()];
    return uuid;
}

bool has_name(const Metadata& metadata, const std::string& name) {
    return metadata.indices().contains(name) || metadata.aliases().contains(name);
}

}  // namespace

struct Catalog::Parts {
    Parts(cluster::Router& cluster, Options given)
        : router(cluster),
          options(std::move(given)),
          mirror(router, options),
          writer(router, mirror),
          lifecycle(router, mirror, writer, options.repair_interval_us) {}

    // Stores the intent to create the index as `uuid`, unless another is stored, and finishes whichever it is. A null
    // `body` stands for an automatic creation, which does nothing if the name exists.
    Task<CatalogPointer> try_to_create(std::string name, std::string uuid, std::shared_ptr<const Json> body,
                                       size_t data_nodes);
    Task<AnalysisVersion> analysis_version();
    // As CatalogWriter::commit(), but refuses what the cluster's feature level does not allow.
    Task<CatalogPointer> commit_checked(CatalogWriter::Edit edit, std::string only_index = "");

    cluster::Router& router;
    const Options options;
    CatalogMirror mirror;
    CatalogWriter writer;
    IndexLifecycle lifecycle;
};

Catalog::Catalog(cluster::Router& router, Options options)
    : TaskOwner("Catalog"), parts_(std::make_unique<Parts>(router, std::move(options))) {}

Catalog::~Catalog() = default;

uint64_t Catalog::stale_read_us() const {
    return parts_->mirror.stale_read_us();
}

Task<MetadataPointer> Catalog::read_latest() {
    const CatalogPointer state = co_await parts_->mirror.read(false);
    co_return metadata_of(state);
}

Task<MetadataPointer> Catalog::read() {
    const CatalogPointer state = co_await parts_->mirror.read(true);
    co_return metadata_of(state);
}

MetadataPointer Catalog::last_known() const {
    return metadata_of(parts_->mirror.last_known());
}

Task<size_t> Catalog::count_data_nodes() {
    const Message reply = co_await parts_->router.ask_node("", pb::ACTOR_RAFT, 0, message_of(pb::RaftStatusRequest()));
    const pb::RaftConfiguration& configuration = reply->raft_status().configuration();
    std::set<std::string> nodes = members_of(configuration);
    nodes.erase(configuration.standby());
    for (const pb::NodeProfile& profile : configuration.profiles()) {
        if (profile.no_data() || profile.no_search()) nodes.erase(profile.id());
    }
    co_return nodes.size();
}

Task<AnalysisVersion> Catalog::analysis_version() {
    return parts_->analysis_version();
}

// A node that has just started may not know the cluster's level yet, and would give the index too early a version.
Task<AnalysisVersion> Catalog::Parts::analysis_version() {
    if (options.feature_level != 0) co_return analysis_version_at(options.feature_level);
    co_await mirror.read(false);
    for (int reads = 1;; ++reads) {
        const Message reply = co_await router.ask_node("", pb::ACTOR_RAFT, 0, message_of(pb::RaftStatusRequest()));
        const uint32_t level = reply->raft_status().configuration().feature_level();
        if (level >= kSearchLevel || reads == kLevelReadsMax) co_return analysis_version_at(level);
        co_await router.world().sleep(kLevelReadPauseUs);
    }
}

// The level is read only for a change that depends on it.
Task<CatalogPointer> Catalog::Parts::commit_checked(CatalogWriter::Edit edit, std::string only_index) {
    const CatalogWriter::Edit checked = [edit](CatalogState* draft) {
        const Metadata before = draft->metadata;
        const auto pending = draft->creating;
        edit(draft);
        refuse_later_features(before, draft->metadata);
        for (const auto& [name, index] : draft->creating) {
            if (!pending.contains(name)) refuse_later_features(*index);
        }
    };
    std::optional<Error> refusal;
    try {
        co_return co_await writer.commit(checked, only_index);
    } catch (const Error& error) {
        if (error.details.find(kFeatureLevelDetail) == nullptr) throw;
        refusal = error;
    }
    const AnalysisVersion supported = co_await analysis_version();
    if (supported == AnalysisVersion::kOriginal) throw Error(*refusal);
    const CatalogWriter::Edit checked_at_level = [edit, supported](CatalogState* draft) {
        const Metadata before = draft->metadata;
        edit(draft);
        refuse_later_features(before, draft->metadata, supported);
    };
    co_return co_await writer.commit(checked_at_level, only_index);
}

// --- Creating

Task<CatalogPointer> Catalog::Parts::try_to_create(std::string name, std::string uuid, std::shared_ptr<const Json> body,
                                                   size_t data_nodes) {
    const auto now_ms = static_cast<int64_t>(router.wall_us() / 1000);
    const AnalysisVersion analysis = co_await analysis_version();
    const auto record = [name, uuid, body, data_nodes, now_ms, analysis](CatalogState* draft) {
        if (draft->creating.contains(name) || (!body && has_name(draft->metadata, name))) return;
        if (!body) draft->metadata.settings.check_auto_create(name);
        auto index = std::make_shared<IndexDefinition>(
            plan_index(draft->metadata, name, uuid, body ? *body : Json(), now_ms, analysis));
        Metadata with_pending = draft->metadata;
        for (const auto& pending : draft->creating) with_pending.put(pending.second);
        check_shard_limit(with_pending, shards_counted(*index), data_nodes);
        draft->creating.emplace(name, std::move(index));
    };
    const CatalogPointer state = co_await writer.commit(record);
    const auto pending = state->creating.find(name);
    if (pending == state->creating.end()) co_return state;
    try {
        co_return co_await lifecycle.finish_creation(pending->second);
    } catch (const Error& error) {
        // What is wrong with another request's index need not be wrong with this one.
        if (pending->second->uuid == uuid || error.status == 503 || error.status == 429) throw;
    }
    co_return state;
}

Task<IndexPointer> Catalog::create_index(std::string name, Json body) {
    const auto shared_body = std::make_shared<const Json>(std::move(body));
    const size_t data_nodes = co_await count_data_nodes();
    for (int attempt = 0; attempt < kCreateAttemptsMax; ++attempt) {
        const std::string uuid = make_index_uuid(parts_->router.world());
        const CatalogPointer state = co_await parts_->try_to_create(name, uuid, shared_body, data_nodes);
        IndexPointer index = state->metadata.find(name);
        if (index && index->uuid == uuid) co_return index;
    }
    fail(429, "rejected_execution_exception", "other requests keep creating and deleting index [", name,
         "]; try again");
}

Task<IndexPointer> Catalog::add_index(IndexPointer index) {
    const auto record = [index](CatalogState* draft) {
        if (draft->creating.contains(index->name) || draft->metadata.find(index->name)) return;
        check_can_add(draft->metadata, *index);
        draft->creating.emplace(index->name, index);
    };
    CatalogPointer state = co_await parts_->commit_checked(record);
    if (const auto pending = state->creating.find(index->name); pending != state->creating.end()) {
        state = co_await parts_->lifecycle.finish_creation(pending->second);
    }
    co_return state->metadata.get(index->name);
}

std::string Catalog::new_uuid() const {
    return make_index_uuid(parts_->router.world());
}

Task<MetadataPointer> Catalog::create_if_missing(std::string name) {
    CatalogPointer state = co_await parts_->mirror.read(false);
    for (int attempt = 0; !has_name(state->metadata, name); ++attempt) {
        if (attempt == kCreateAttemptsMax) {
            fail(429, "rejected_execution_exception", "other requests keep deleting index [", name, "]; try again");
        }
        check_index_name(name);
        state->metadata.settings.check_auto_create(name);
        const size_t data_nodes = co_await count_data_nodes();
        state = co_await parts_->try_to_create(name, make_index_uuid(parts_->router.world()), nullptr, data_nodes);
    }
    co_return metadata_of(state);
}

// --- Changing

Task<IndexPointer> Catalog::update_mapping(IndexPointer index, Json update) {
    const auto same_index = [name = index->name, uuid = index->uuid](const Metadata& metadata) {
        IndexPointer found = metadata.get(name);
        if (found->uuid != uuid) index_not_found(name);
        return found;
    };
    const auto fields = std::make_shared<const Json>(std::move(update));
    const auto add_fields = [same_index, fields, sent = index->version](CatalogState* draft) {
        IndexDefinition changed = *same_index(draft->metadata);
        // If the shard lacks fields of the very version that it was sent, it has another definition with as high a
        // version, which a forced recovery of the catalog has lost. Raising the version replaces that one.
        if (!changed.add_new_fields(*fields) && changed.version != sent) return;
        changed.check_access(IndexDefinition::Access::kWriteMetadata);
        draft->metadata.put_next_version(std::move(changed));
    };
    const CatalogPointer state = co_await parts_->commit_checked(add_fields, index->name);
    co_return same_index(state->metadata);
}

Task<MetadataPointer> Catalog::change(Edit edit) {
    const auto edit_with_tasks = [edit = std::move(edit)](CatalogState* draft) {
        const Metadata before = draft->metadata;
        edit(&draft->metadata);
        IndexLifecycle::add_tasks(before, draft);
    };
    const CatalogPointer state = co_await parts_->commit_checked(edit_with_tasks);
    co_await parts_->lifecycle.run_new_tasks(state);
    co_return metadata_of(state);
}

}  // namespace sandstore::search
