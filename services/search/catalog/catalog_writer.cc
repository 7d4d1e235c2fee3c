#include "services/search/catalog/catalog_writer.h"

#include "actors/table/search_tables.h"
#include "services/search/catalog/catalog_errors.h"
#include "services/search/catalog/mapping_memory.h"

namespace sandstore::search {
namespace {

constexpr size_t kWaitingChangesMax = 2000;
constexpr uint64_t kChangeTimeoutUs = 30'000'000;  // OpenSearch's default cluster_manager_timeout.
constexpr size_t kHeadBytes = 16;
constexpr uint64_t kConflictPauseStepUs = 20;  // Times a random byte.

}  // namespace

Task<CatalogPointer> CatalogWriter::commit(Edit edit, std::string only_index) {
    if (turns_.users() >= kWaitingChangesMax) {
        fail(429, "rejected_execution_exception", "too many changes of indices and templates are waiting (limit ",
             kWaitingChangesMax, "); try again");
    }
    const Deadline deadline(router_, kChangeTimeoutUs);
    const Mutex::Lock turn = co_await turns_.lock(deadline);
    const auto shared_edit = std::make_shared<const Edit>(std::move(edit));
    for (int attempt = 0;; ++attempt) {
        if (!turn || deadline.has_passed()) {
            fail(503, "process_cluster_event_timeout_exception",
                 "failed to process cluster event within 30s; the change was not applied");
        }
        const CatalogPointer base = co_await mirror_.read(false);
        const auto request = std::make_shared<pb::ChangeRows>();
        const auto plan = [base, shared_edit, request] {
            CatalogState draft = *base;
            (*shared_edit)(&draft);
            check_mapping_memory(*base, draft);
            *request = rows_between(*base, draft);
        };
        co_await mirror_.run_job(plan);
        if (request->changes().empty()) co_return base;
        // Every other attempt compares the head, in case another release encodes the same definition differently.
        IndexPointer compared = attempt % 2 == 0 ? base->metadata.find(only_index) : nullptr;
        const bool is_applied = co_await swap_rows(*base, std::move(*request), std::move(compared));
        if (is_applied) break;
        co_await router_.world().sleep(kConflictPauseStepUs * static_cast<uint8_t>(router_.world().random(1)[0]));
    }
    co_return co_await mirror_.read(false);
}

Task<bool> CatalogWriter::swap_rows(const CatalogState& base, pb::ChangeRows request, IndexPointer only_index) {
    pb::ChangeRows::Condition& condition = *request.add_conditions();
    condition.set_key(only_index ? index_row_key(only_index->name) : kCatalogHeadKey);
    if (only_index) {
        condition.set_value(only_index->encode_without_mapping());
    } else if (base.head.empty()) {
        condition.set_version(0);
    } else {
        condition.set_value(base.head);
    }
    pb::TableRow& head = *request.add_changes()->mutable_put();
    head.set_key(kCatalogHeadKey);
    head.set_value(router_.world().random(kHeadBytes));
    Message change;
    *change->mutable_mutation()->mutable_change_rows() = std::move(request);
    try {
        if (base.head.empty()) co_await router_.create_table(kSearchCatalogTable);
        const Message reply = co_await router_.ask_table(kSearchCatalogTable, kCatalogHeadKey, std::move(change));
        co_return !reply->mutation_result().rows().refused();
    } catch (const cluster::Error& error) {
        throw catalog_error(error);
    }
}

}  // namespace sandstore::search
