// Get, exists, _source and _mget.
#include "services/search/document_api.h"
#include "services/search/document_common.h"
#include "services/search/document_reader.h"

namespace sandstore::search {
namespace {

constexpr size_t kMultiGetNameBytesMax = 32 << 10;
constexpr size_t kStoredFieldPatternsMax = 1024;
constexpr size_t kMultiGetItemBytes = 1024;  // What one item takes with its result, apart from its source.

void check_get_version_type(const std::string& type) {
    if (!lists_word("internal external external_gt external_gte", type))
        illegal_argument("No version type match [", type, "]");
}

DocumentRead read_of_parameters(const Call& call) {
    DocumentRead::Selection selection;
    selection.source = source_parameters_of(call);
    if (call.parameter("stored_fields") != nullptr) selection.stored_fields = call.list_parameter("stored_fields");
    check_get_version_type(call.text_parameter("version_type", "internal"));
    DocumentRead read;
    read.index_name = call.path_value("index");
    read.id = call.path_value("id");
    read.routing = call.text_parameter("routing");
    read.version = call.int_parameter("version");
    read.selection = std::make_shared<const DocumentRead::Selection>(std::move(selection));
    return read;
}

Task<Json> read_one_document(Call& call, DocumentRead read) {
    std::vector<DocumentRead> reads;
    reads.push_back(std::move(read));
    const size_t bytes = co_await read_documents(call, &reads);
    if (reads[0].error) throw Error(*reads[0].error);
    Json json;
    const auto render = [&] { json = render_read(reads.data()); };
    co_await call.compute(bytes, render);
    co_return json;
}

void parse_multi_get_item(const Json& item, DocumentRead* read) {
    if (!item.is_object()) illegal_argument("docs array element should include an object");
    std::optional<DocumentRead::Selection> selection;
    for (const auto& [key, value] : item.members()) {
        if (value.is_null()) continue;
        if (key == "_index") {
            read->index_name = value.as_string(key);
        } else if (key == "_id") {
            read->id = value.as_string(key);
        } else if (key == "routing") {
            read->routing = value.as_string(key);
        } else if (key == "version") {
            read->version = value.as_int64(key);
        } else if (key == "version_type") {
            check_get_version_type(value.as_string(key));
        } else if (key == "_source" || key == "stored_fields") {
            if (key != "_source" && value.items().size() > kStoredFieldPatternsMax)
                illegal_argument("[stored_fields] has more than ", kStoredFieldPatternsMax, " entries");
            if (!selection) selection = *read->selection;
            if (key == "_source") selection->source = SourceFilter::parse(value);
            if (key != "_source") selection->stored_fields = value.as_strings(key);
        } else {
            fail(400, "parse_exception", "failed to parse multi get request. unknown field [", key, "]");
        }
    }
    if (selection) read->selection = std::make_shared<const DocumentRead::Selection>(std::move(*selection));
}

std::vector<DocumentRead> parse_multi_get(const Json& body, const DocumentRead& defaults) {
    std::vector<DocumentRead> reads;
    for (const auto& [key, value] : body.as_object("mget")) {
        if (!value.is_array())
            parsing_error("unexpected token [", value.token_name(), "], expected [FIELD_NAME] or [START_ARRAY]");
        if (key != "docs" && key != "ids")
            parsing_error("unknown key [", key, "] for a START_ARRAY, expected [docs] or [ids]");
        for (const Json& item : value.items()) {
            DocumentRead& read = reads.emplace_back(defaults);
            if (key == "docs") {
                parse_multi_get_item(item, &read);
            } else {
                if (!item.is_scalar()) illegal_argument("ids array element should only contain ids");
                read.id = item.text();
            }
            if (read.index_name.empty()) fail_validation(str_cat("index is missing for doc ", reads.size() - 1));
            if (read.id.empty()) fail_validation(str_cat("id is missing for doc ", reads.size() - 1));
            if (std::max(read.index_name.size(), read.routing.size()) > kMultiGetNameBytesMax)
                fail_validation(str_cat("the index or the routing of doc ", reads.size() - 1, " is too long"));
        }
    }
    if (reads.empty()) fail_validation("no documents to get");
    return reads;
}

void append_multi_get_item(DocumentRead* read, Json* items) {
    try {
        if (!read->error) items->push(render_read(read));
    } catch (const Error& error) {
        read->error = std::make_shared<const Error>(error);
    }
    if (!read->error) return;
    Json& item = items->push(Json::object({{"_index", read->index_name}, {"_id", read->id}}));
    item.add("error", Json::raw(error_response(*read->error).get("error").dump()));
}

}  // namespace

Task<> get_document(Call& call) {
    Json json = co_await read_one_document(call, read_of_parameters(call));
    const int status = json.get("found").as_bool("found") ? 200 : 404;
    co_await call.respond(std::move(json), status);
}

Task<> get_document_source(Call& call) {
    DocumentRead read = read_of_parameters(call);
    if (read.selection->source && !read.selection->source->enabled)
        fail_validation("fetching source can not be disabled");
    Json json = co_await read_one_document(call, std::move(read));
    Json* source = json.find("_source");
    if (source == nullptr) {
        fail(404, "resource_not_found_exception", json.get("found").as_bool("found") ? "Source" : "Document",
             " not found [", json.get("_index").text(), "]/[", json.get("_id").text(), "]");
    }
    co_await call.respond(std::move(*source));
}

Task<> get_many_documents(Call& call) {
    const DocumentRead defaults = read_of_parameters(call);
    Json body = co_await call.required_json_body();
    const size_t count = body.get("docs").items().size() + body.get("ids").items().size();
    // Every item has a copy of what the URL says, and an error repeats the index's name.
    size_t item_bytes = kMultiGetItemBytes + 8 * defaults.index_name.size() + defaults.routing.size();
    for (const auto& [name, value] : call.parameters()) item_bytes += 4 * value.size() * (name == "source" ? 0 : 1);
    call.hold(count * item_bytes);
    std::vector<DocumentRead> reads;
    const auto parse = [&] { reads = parse_multi_get(std::exchange(body, {}), defaults); };
    co_await call.compute(count * kMultiGetItemBytes / 4, parse);
    const size_t bytes = co_await read_documents(call, &reads);
    for (const DocumentRead& read : reads) {
        if (read.error) call.note_refused_item(read.index_name, read.id, *read.error);
    }
    Json response;
    const auto render = [&] {
        Json& items = response.add("docs", Json::array());
        for (DocumentRead& read : reads) append_multi_get_item(&read, &items);
        reads.clear();
    };
    co_await call.compute(bytes, render);
    co_await call.respond(std::move(response));
}

}  // namespace sandstore::search
