#include "services/search/document_write.h"

#include "search/script/script.h"
#include "services/search/document_common.h"

namespace sandstore::search {
namespace {

constexpr size_t kDocumentIdBytesMax = 512;
constexpr size_t kRoutingBytesMax = 32'766;  // It is indexed as a term.

WriteItem::Versioning versioning_named(const std::string& name) {
    if (name == "internal") return WriteItem::Versioning::kInternal;
    if (name == "external" || name == "external_gt") return WriteItem::Versioning::kExternal;
    if (name == "external_gte") return WriteItem::Versioning::kExternalGte;
    illegal_argument("No version type match [", name, "]");
}

void check_update_member(const Json::Member& member, bool is_valid) {
    if (is_valid) return;
    fail(400, "x_content_parse_exception", "[UpdateRequest] ", member.key,
         " doesn't support values of type: ", member.value.token_name());
}

}  // namespace

std::string_view action_name(WriteItem::Action action) {
    constexpr std::string_view kNames[] = {"index", "create", "update", "delete"};
    return kNames[static_cast<size_t>(action)];
}

bool DocumentWrite::set_option(std::string_view name, const Json& value) {
    if (name == "routing") {
        item.routing = value.as_string(name);
    } else if (name == "version") {
        item.version = value.as_int64(name);
        has_version = true;
    } else if (name == "version_type") {
        item.versioning = versioning_named(value.as_string(name));
    } else if (name == "if_seq_no") {
        item.if_seq_no = value.as_int64(name);
        if (*item.if_seq_no < 0) illegal_argument("sequence numbers must be non negative. got [", value.text(), "].");
    } else if (name == "if_primary_term") {
        item.if_primary_term = value.as_int64(name);
        if (item.if_primary_term < 0) illegal_argument("primary term must be non negative. got [", value.text(), "]");
    } else if (name == "op_type") {
        const std::string& type = value.as_string(name);
        if (type != "create" && type != "index")
            illegal_argument("opType must be 'create' or 'index', found: [", type, "]");
        if (type == "create" && item.action == WriteItem::Action::kIndex) item.action = WriteItem::Action::kCreate;
    } else if (name == "retry_on_conflict") {
        retries_on_conflict = value.as_int32(name) != 0;
    } else if (name == "require_alias") {
        requires_alias = value.as_bool(name);
    } else if (name == "pipeline") {
        const std::string& id = value.as_string(name);
        error = nullptr;
        if (id == "_none" || id.empty() || item.action == WriteItem::Action::kDelete) return true;
        error = std::make_shared<const Error>(400, "illegal_argument_exception",
                                              str_cat("pipeline with id [", id.substr(0, kDocumentIdBytesMax),
                                                      "] does not exist: Sandstore does not support ingest pipelines"));
    } else if (name == "_source") {
        set_source(SourceFilter::parse(value));
    } else {
        return false;
    }
    return true;
}

void DocumentWrite::set_source(std::optional<SourceFilter> filter) {
    source = filter && filter->enabled ? std::make_shared<const SourceFilter>(std::move(*filter)) : nullptr;
}

void DocumentWrite::validate() const {
    using Action = WriteItem::Action;
    const bool is_external = item.versioning != WriteItem::Versioning::kInternal;
    const bool compares = item.if_seq_no.has_value();
    if (item.id.empty() && (item.action == Action::kUpdate || item.action == Action::kDelete))
        fail_validation("id is missing");
    if (item.id.size() > kDocumentIdBytesMax) {
        fail_validation(str_cat("id [", item.id, "] is too long, must be no longer than ", kDocumentIdBytesMax,
                                " bytes but was: ", item.id.size()));
    }
    if (item.routing.size() > kRoutingBytesMax)
        fail_validation(str_cat("routing is too long, must be no longer than ", kRoutingBytesMax, " bytes"));
    if (item.action == Action::kCreate) {
        if (is_external) fail_validation("create operations only support internal versioning. use index instead");
        if (has_version) fail_validation("create operations do not support explicit versions. use index instead");
        if (compares) fail_validation("create operations do not support compare and set. use index instead");
    }
    if (item.is_id_generated && (is_external || has_version || compares))
        fail_validation("an id must be provided if version type or value are set");
    if ((has_version && !is_external) || (is_external && item.action == Action::kUpdate)) {
        fail_validation(
            "internal versioning can not be used for optimistic concurrency control. Please use `if_seq_no` and "
            "`if_primary_term` instead");
    }
    if (is_external && (!has_version || item.version < 0)) {
        fail_validation(str_cat("illegal version value [", has_version ? item.version : -3, "] for version type [",
                                item.versioning == WriteItem::Versioning::kExternal ? "EXTERNAL]" : "EXTERNAL_GTE]"));
    }
    if (compares && is_external) fail_validation("compare and write operations can not use versioning");
    if (compares && item.if_primary_term == 0) fail_validation("ifSeqNo is set, but primary term is [0]");
    if (!compares && item.if_primary_term != 0)
        fail_validation(str_cat("ifSeqNo is unassigned, but primary term is [", item.if_primary_term, "]"));
    if (compares && retries_on_conflict) fail_validation("compare and write operations can not be retried");
}

void DocumentWrite::read_update_body() {
    is_body_read = true;
    if (item.body.size() > kDocumentBytesMax) return;  // The ShardClient refuses it.
    const Json body =
        item.body.find_first_not_of(" \t\r\n") == std::string::npos ? Json::object() : Json::parse(item.body);
    bool is_doc_the_upsert = false;
    for (const Json::Member& member : body.as_object("UpdateRequest")) {
        const auto& [key, value] = member;
        if (key == "doc" || key == "upsert") {
            check_update_member(member, value.is_object());
        } else if (key == "doc_as_upsert" || key == "detect_noop" || key == "scripted_upsert") {
            check_update_member(member, value.is_bool() || value.is_string());
            const bool is_set = value.as_bool(key);
            if (key == "doc_as_upsert") is_doc_the_upsert = is_set;
        } else if (key == "script") {
            check_update_member(member, value.is_object() || value.is_string());
            has_stored_script = ScriptRequest::parse(value).id != nullptr;
        } else if (key == "_source" || key == "if_seq_no" || key == "if_primary_term") {
            set_option(key, value);
        } else {
            fail(400, "x_content_parse_exception", "[UpdateRequest] unknown field [", key, "]");
        }
    }
    validate();
    if (item.if_seq_no && body.find("upsert") != nullptr)
        fail_validation("upsert requests don't support `if_seq_no` and `if_primary_term`");
    if (item.if_seq_no && is_doc_the_upsert)
        fail_validation("compare and write operations can not be used with upsert");
    const bool has_doc = body.find("doc") != nullptr;
    if (has_doc == (body.find("script") != nullptr))
        fail_validation(has_doc ? "can't provide both script and doc" : "script or doc is missing");
    if (!has_doc && is_doc_the_upsert) fail_validation("doc must be specified if doc_as_upsert is enabled");
    item.wants_source = source != nullptr;
}

}  // namespace sandstore::search
