#include "services/search/bulk_parser.h"

#include "services/search/document_common.h"

namespace sandstore::search {
namespace {

constexpr size_t kActionLineBytesMax = 64 << 10;

}  // namespace

size_t BulkParser::feed(std::string_view lines) {
    size_t bytes = 0;
    while (!lines.empty()) {
        const size_t end = lines.find('\n');
        if (end == std::string_view::npos) illegal_argument("The bulk request must be terminated by a newline [\\n]");
        std::string_view line = lines.substr(0, end);
        lines.remove_prefix(end + 1);
        if (line.ends_with('\r')) line.remove_suffix(1);
        ++line_number_;
        if (pending_) {
            pending_->item.body = line;
        } else {
            if (line.find_first_not_of(" \t") == std::string_view::npos) continue;
            parse_action(line);
            if (pending_->item.action != WriteItem::Action::kDelete) continue;
        }
        bytes += writer_->add(index_, std::move(*pending_));
        pending_.reset();
    }
    return bytes;
}

void BulkParser::finish() const {
    if (line_number_ == 0) fail(400, "parse_exception", "request body is required");
    if (writer_->size() == 0) fail_validation("no requests added");
    if (pending_) illegal_argument("Action/metadata line [", line_number_, "] is not followed by a document");
}

void BulkParser::malformed(std::string_view expected, std::string_view found) const {
    illegal_argument("Malformed action/metadata line [", line_number_, "], expected ", expected, " but found [", found,
                     "]");
}

void BulkParser::parse_action(std::string_view line) {
    using Action = WriteItem::Action;
    if (line.size() > kActionLineBytesMax)
        illegal_argument("Action/metadata line [", line_number_, "] is longer than ", kActionLineBytesMax, " bytes");
    const Json json = Json::parse(line);
    if (!json.is_object()) malformed("START_OBJECT", json.token_name());
    if (json.members().empty()) malformed("FIELD_NAME", "END_OBJECT");
    const auto& [name, metadata] = json.members()[0];
    std::optional<Action> action;
    for (const Action known : {Action::kIndex, Action::kCreate, Action::kUpdate, Action::kDelete}) {
        if (name == action_name(known)) action = known;
    }
    if (!action) malformed("one of [create, delete, index, update]", name);
    if (!metadata.is_object()) malformed("START_OBJECT or END_OBJECT", metadata.token_name());
    if (json.members().size() > 1) malformed("END_OBJECT", "FIELD_NAME");
    pending_ = defaults_;
    pending_->item.action = *action;
    if (action == Action::kDelete) pending_->error = nullptr;  // The URL's pipeline does not concern it.
    pending_->item.is_id_generated = action == Action::kIndex || action == Action::kCreate;
    index_ = default_index_;
    parse_metadata(metadata);
    if (index_.empty()) fail_validation("index is missing");
    if (action == Action::kUpdate &&
        (pending_->has_version || pending_->item.versioning != WriteItem::Versioning::kInternal)) {
        illegal_argument(
            "Update requests do not support versioning. Please use `if_seq_no` and `if_primary_term` instead");
    }
    pending_->validate();
    if (pending_->item.id.empty() && !pending_->item.is_id_generated) {
        pending_->error = std::make_shared<const Error>(400, "illegal_argument_exception",
                                                        "if _id is specified it must not be empty");
    }
}

void BulkParser::parse_metadata(const Json& metadata) {
    for (const auto& [key, value] : metadata.members()) {
        if (value.is_null()) continue;
        if (!value.is_scalar() && key != "_source")
            malformed(str_cat("a simple value for field [", key, "]"), value.token_name());
        if (key == "_index") {
            index_ = value.text();
        } else if (key == "_id") {
            pending_->item.id = value.text();
            pending_->item.is_id_generated = false;
        } else if (key != "_type" && !pending_->set_option(key, value)) {  // Fluent Bit sends `_type` by default.
            illegal_argument("Action/metadata line [", line_number_, "] contains an unknown parameter [", key, "]");
        }
    }
}

}  // namespace sandstore::search
