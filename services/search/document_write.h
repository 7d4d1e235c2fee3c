// One index, create, update or delete operation, as a URL or a bulk action describes it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "search/phases/source_filter.h"
#include "search/shard/operations.h"

namespace sandstore::search {

struct DocumentWrite {
    // Sets one of the options that URLs and bulk actions share: routing, version, version_type, if_seq_no,
    // if_primary_term, op_type, retry_on_conflict, require_alias, pipeline and _source. Returns false for another name.
    // Throws 400 for an invalid value.
    bool set_option(std::string_view name, const Json& value);
    void set_source(std::optional<SourceFilter> filter);
    void validate() const;  // Throws 400 for options that do not go together.
    // Of an update: takes the options that are in its body, and throws 400 for unknown keys.
    void read_update_body();

    WriteItem item;
    bool has_version = false;
    bool retries_on_conflict = false;  // It has no effect: the shard updates atomically, so nothing conflicts.
    bool requires_alias = false;
    bool is_body_read = false;
    bool has_stored_script = false;
    std::shared_ptr<const SourceFilter> source;  // Of an update: what its response shows. Null: no source.
    std::shared_ptr<const Error> error;          // It has failed before it was sent.
};

std::string_view action_name(WriteItem::Action action);

}  // namespace sandstore::search
