#include "search/highlight/options.h"

#include "search/base/error.h"
#include "search/query/query.h"

namespace sandstore::search {
namespace {

constexpr size_t kHighlightFieldsMax = 10000;
constexpr size_t kHighlightTagBytesMax = 4096;

// These tune the `plain` and `fvh` highlighters. OpenSearch's `unified` highlighter accepts them without effect too.
constexpr std::string_view kHighlightHints =
    " boundary_chars boundary_max_scan boundary_scanner_locale force_source fragment_offset fragmenter "
    "highlight_filter phrase_limit ";

std::string first_tag(const Json& tags, std::string_view key) {
    if (tags.as_array(key).empty()) illegal_argument("[", key, "] must not be empty");
    const std::string& tag = tags.items().front().as_string(key);
    if (tag.size() > kHighlightTagBytesMax)
        illegal_argument("[", key, "] is longer than ", kHighlightTagBytesMax, " bytes");
    return tag;
}

// Returns false for a key that is not valid both for the request and for a field.
bool read_highlight_option(const std::string& key, const Json& value, HighlightOptions* options) {
    const auto read_size = [&](int64_t* size) {
        if (value.as_int32(key) != -1) *size = std::max(value.as_int32(key), 0);  // -1 stands for the default.
    };
    if (key == "pre_tags") {
        options->pre_tag = first_tag(value, key);
    } else if (key == "post_tags") {
        options->post_tag = first_tag(value, key);
    } else if (key == "fragment_size") {
        read_size(&options->fragment_size);
    } else if (key == "number_of_fragments") {
        read_size(&options->fragment_count);
    } else if (key == "no_match_size") {
        read_size(&options->no_match_size);
    } else if (key == "max_analyzer_offset") {
        read_size(&options->analyzed_size);
    } else if (key == "order") {
        options->orders_by_score = value.as_string(key) == "score";
    } else if (key == "require_field_match") {
        options->requires_field_match = value.as_bool(key);
    } else if (key == "highlight_query") {
        check_query_syntax(value);
        options->query = &value;
    } else if (key == "options") {
        options->uses_excerpts = value.get("excerpts") == true;
    } else if (key == "type") {
        const std::string& type = value.as_string(key);
        if (type != "unified" && type != "plain" && type != "fvh")
            illegal_argument("unknown highlighter type [", type, "]");
    } else if (key == "boundary_scanner") {
        const std::string& scanner = value.as_string(key);
        if (scanner != "sentence" && scanner != "word") unsupported("the boundary scanner [", scanner, "]");
        options->breaks_at_words = scanner == "word";
    } else {
        return kHighlightHints.find(str_cat(" ", key, " ")) != std::string_view::npos;
    }
    return true;
}

void check_tags_paired(const Json& object) {
    if (object.find("pre_tags") && !object.find("post_tags"))
        parsing_error("pre_tags are set but post_tags are not set");
}

HighlightOptions field_highlight_options(const Json::Member& field, HighlightOptions options) {
    options.pattern = field.key;
    for (const auto& [key, value] : field.value.as_object(field.key)) {
        if (key == "matched_fields") {
            options.matched_fields = value.as_strings(key);
        } else if (!read_highlight_option(key, value, &options)) {
            fail(400, "x_content_parse_exception", "[highlight_field] unknown field [", key, "]");
        }
    }
    check_tags_paired(field.value);
    return options;
}

}  // namespace

std::vector<HighlightOptions> parse_highlight_options(const Json& request) {
    HighlightOptions defaults;
    for (const auto& [key, value] : request.as_object("highlight")) {
        if (key == "encoder") {
            const std::string& encoder = value.as_string(key);
            if (encoder != "default" && encoder != "html")
                illegal_argument("unknown highlight encoder [", encoder, "]");
            defaults.escapes_html = encoder == "html";
        } else if (key == "tags_schema") {
            const std::string& schema = value.as_string(key);
            if (schema != "default" && schema != "styled") illegal_argument("Unknown tag schema [", schema, "]");
            defaults.pre_tag = schema == "styled" ? "<em class=\"hlt1\">" : "<em>";
        } else if (key != "fields" && !read_highlight_option(key, value, &defaults)) {
            fail(400, "x_content_parse_exception", "[highlight] unknown field [", key, "]");
        }
    }
    check_tags_paired(request);

    std::vector<HighlightOptions> all;
    const auto add_fields = [&](const Json& fields) {
        for (const Json::Member& field : fields.as_object("fields")) {
            if (all.size() >= kHighlightFieldsMax)
                illegal_argument("[highlight] has more than ", kHighlightFieldsMax, " fields");
            all.push_back(field_highlight_options(field, defaults));
        }
    };
    const Json& fields = request.get("fields");
    for (const Json& entry : fields.items()) add_fields(entry);
    if (!fields.is_null() && !fields.is_array()) add_fields(fields);
    return all;
}

}  // namespace sandstore::search
