// The handlers of the document API. Their routes are in document_api.cc.
#pragma once

#include "services/search/core/call.h"

namespace sandstore::search {

// document_write_api.cc
Task<> index_document(Call& call);
Task<> create_document(Call& call);
Task<> update_document(Call& call);
Task<> delete_document(Call& call);
Task<> write_bulk(Call& call);

// document_get_api.cc
Task<> get_document(Call& call);
Task<> get_document_source(Call& call);
Task<> get_many_documents(Call& call);

}  // namespace sandstore::search
