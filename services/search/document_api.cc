#include "services/search/document_api.h"

#include "services/search/routes.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kIndexDocumentParameters =
    "routing refresh timeout wait_for_active_shards version version_type if_seq_no if_primary_term op_type "
    "require_alias pipeline";
constexpr std::string_view kUpdateDocumentParameters =
    "routing refresh timeout wait_for_active_shards version version_type if_seq_no if_primary_term retry_on_conflict "
    "require_alias doc_as_upsert _source _source_includes _source_excludes";
constexpr std::string_view kDeleteDocumentParameters =
    "routing refresh timeout wait_for_active_shards version version_type if_seq_no if_primary_term";
constexpr std::string_view kBulkParameters =
    "routing refresh timeout wait_for_active_shards require_alias pipeline type batch_size _source _source_includes "
    "_source_excludes";
constexpr std::string_view kGetDocumentParameters =
    "routing refresh realtime preference version version_type stored_fields _source _source_includes _source_excludes";
constexpr std::string_view kGetSourceParameters =
    "routing refresh realtime preference version version_type _source _source_includes _source_excludes";
constexpr std::string_view kMultiGetParameters =
    "routing refresh realtime preference stored_fields _source _source_includes _source_excludes";

constexpr Route kDocumentRoutes[] = {
    {"POST PUT", "/{index}/_doc/{id}", "Index", kIndexDocumentParameters, Permission::kWrite, Body::kJson,
     index_document},
    {"POST", "/{index}/_doc", "Index", kIndexDocumentParameters, Permission::kWrite, Body::kJson, index_document},
    {"POST PUT", "/{index}/_create/{id}", "Create", kIndexDocumentParameters, Permission::kWrite, Body::kJson,
     create_document},
    {"POST", "/{index}/_update/{id}", "Update", kUpdateDocumentParameters, Permission::kWrite, Body::kJson,
     update_document},
    {"DELETE", "/{index}/_doc/{id}", "Delete", kDeleteDocumentParameters, Permission::kWrite, Body::kNone,
     delete_document},
    {"POST PUT", "/_bulk /{index}/_bulk", "Bulk", kBulkParameters, Permission::kWrite, Body::kLines, write_bulk},
    {"GET HEAD", "/{index}/_doc/{id}", "Get", kGetDocumentParameters, Permission::kRead, Body::kNone, get_document},
    {"GET HEAD", "/{index}/_source/{id}", "GetSource", kGetSourceParameters, Permission::kRead, Body::kNone,
     get_document_source},
    {"GET POST", "/_mget /{index}/_mget", "MultiGet", kMultiGetParameters, Permission::kRead, Body::kQuery,
     get_many_documents},
};

}  // namespace

std::span<const Route> document_routes() {
    return kDocumentRoutes;
}

}  // namespace sandstore::search
