// Index, create, update, delete and _bulk.
#include "search/base/json_memory.h"
#include "services/search/bulk_parser.h"
#include "services/search/core/url.h"
#include "services/search/document_api.h"
#include "services/search/document_common.h"
#include "services/search/document_writer.h"

namespace sandstore::search {
namespace {

constexpr size_t kBulkRoutingBytesMax = 1024;
constexpr size_t kBulkParseBytes = 512 << 10;  // Lines are collected up to this size before a worker parses them.

DocumentWrite write_of_parameters(const Call& call, WriteItem::Action action) {
    DocumentWrite write;
    write.item.action = action;
    for (const auto& [name, value] : call.parameters()) {
        if (name != "_source" && name != "require_alias") write.set_option(name, value);
    }
    write.requires_alias = call.bool_parameter("require_alias", false);
    write.set_source(source_parameters_of(call));
    return write;
}

// The shard reads only the body, in which the option overrides the URL's.
void default_to_doc_as_upsert(std::string* text) {
    if (text->size() > kDocumentBytesMax || text->find_first_not_of(" \t\r\n") == std::string::npos) return;
    Json body = Json::parse(*text);
    if (!body.is_object() || body.find("doc_as_upsert") != nullptr) return;
    body.add("doc_as_upsert", true);
    *text = body.dump();
}

Task<> write_one_document(Call& call, WriteItem::Action action) {
    DocumentWriter writer(call);
    DocumentWrite write = write_of_parameters(call, action);
    write.item.id = call.path_value("id");
    write.item.is_id_generated = write.item.id.empty();
    if (write.item.is_id_generated && call.parameter("op_type") == nullptr)
        write.item.action = WriteItem::Action::kCreate;
    // An update may have if_seq_no in its URL and if_primary_term in its body.
    if (action != WriteItem::Action::kUpdate) write.validate();
    if (write.error) throw Error(*write.error);
    co_await writer.check_target(call.path_value("index"));
    write.item.body = co_await call.text_body();
    if (action == WriteItem::Action::kUpdate) {
        const bool is_doc_the_upsert = call.bool_parameter("doc_as_upsert", false);
        const auto read_body = [&] {
            if (is_doc_the_upsert) default_to_doc_as_upsert(&write.item.body);
            write.read_update_body();
        };
        co_await call.compute(write.item.body.size(), read_body);
    } else if (action != WriteItem::Action::kDelete && write.item.body.empty()) {
        fail(400, "parse_exception", "request body is required");
    }
    writer.add(call.path_value("index"), std::move(write));
    co_await writer.run();
    if (const Error* error = writer.error(0)) throw Error(*error);
    const int status = writer.status(0);
    if (status == 201) {
        const WriteItem& item = writer.write(0).item;
        call.add_header("Location",
                        str_cat("/", percent_encode(writer.index_name(0)), "/_doc/", percent_encode(item.id),
                                item.routing.empty() ? "" : "?routing=", percent_encode(item.routing)));
    }
    std::string json = "{";
    const auto render = [&] {
        const JsonMemory memory(JsonMemory::Work::kCommitted);
        writer.append_result(0, &json);
    };
    co_await call.compute(writer.work_bytes(), render);
    json += '}';
    co_await call.respond_rendered(std::move(json), status);
}

void append_bulk_item(const DocumentWriter& writer, size_t number, std::string* out) {
    str_append(out, "{\"", action_name(writer.write(number).item.action), "\":{");
    writer.append_result(number, out);
    str_append(out, R"(,"status":)", writer.status(number));
    if (const Error* error = writer.error(number)) error->to_json().append_to(&out->append(R"(,"error":)"));
    *out += "}}";
}

// Log shippers search the text for `"errors":false,"items":[`, so the order of members matters. For filter_path, which
// parses what it looks into, each item is a text of its own.
Json render_bulk(const DocumentWriter& writer, uint64_t took_ms, bool separates_items) {
    bool has_errors = false;
    Json items = Json::array();
    std::string text;
    for (size_t number = 0; number < writer.size(); ++number) {
        has_errors |= writer.error(number) != nullptr;
        if (!separates_items) text += number == 0 ? '[' : ',';
        append_bulk_item(writer, number, &text);
        if (separates_items) items.push(Json::raw(std::exchange(text, {})));
    }
    Json response = Json::object({{"took", took_ms}, {"errors", has_errors}});
    response.add("items", separates_items ? std::move(items) : Json::raw(std::move(text += ']')));
    return response;
}

}  // namespace

Task<> index_document(Call& call) {
    return write_one_document(call, WriteItem::Action::kIndex);
}

Task<> create_document(Call& call) {
    const std::string type = call.text_parameter("op_type", "create");
    if (type != "create") illegal_argument("opType must be 'create', found: [", type, "]");
    return write_one_document(call, WriteItem::Action::kCreate);
}

Task<> update_document(Call& call) {
    return write_one_document(call, WriteItem::Action::kUpdate);
}

Task<> delete_document(Call& call) {
    return write_one_document(call, WriteItem::Action::kDelete);
}

Task<> write_bulk(Call& call) {
    DocumentWriter writer(call);
    // Every item gets a copy, before its memory is counted.
    if (call.text_parameter("routing").size() > kBulkRoutingBytesMax)
        illegal_argument("the [routing] parameter of a bulk request may have at most ", kBulkRoutingBytesMax, " bytes");
    BulkParser parser(call.path_value("index"), write_of_parameters(call, WriteItem::Action::kIndex), &writer);
    std::vector<std::string> pieces;
    size_t unparsed_bytes = 0;
    size_t added_bytes = 0;
    const auto parse = [&] {
        for (const std::string& lines : pieces) added_bytes += parser.feed(lines);
        pieces.clear();
    };
    for (bool has_more = true; has_more;) {
        std::string lines = co_await call.read_lines();
        has_more = !lines.empty();
        unparsed_bytes += lines.size();
        pieces.push_back(std::move(lines));
        if (has_more && unparsed_bytes < kBulkParseBytes) continue;
        co_await call.compute(std::exchange(unparsed_bytes, 0), parse);
        call.hold(std::exchange(added_bytes, 0));
    }
    parser.finish();
    co_await writer.run();
    for (size_t number = 0; number < writer.size(); ++number) {
        if (const Error* error = writer.error(number))
            call.note_refused_item(writer.index_name(number), writer.write(number).item.id, *error);
    }
    const uint64_t took_ms = call.elapsed_ms();
    const bool is_filtered = call.parameter("filter_path") != nullptr;
    Json response;
    const auto render = [&] {
        const JsonMemory memory(JsonMemory::Work::kCommitted);
        response = render_bulk(writer, took_ms, is_filtered);
        writer.clear();
    };
    co_await call.compute(writer.work_bytes(), render);
    co_await call.respond(std::move(response));
}

}  // namespace sandstore::search
