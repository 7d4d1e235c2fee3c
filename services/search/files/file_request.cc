#include "services/search/files/file_request.h"

#include <algorithm>

#include "runtime/hex.h"
#include "search/base/error.h"
#include "search/base/values.h"
#include "search/time/date_format.h"
#include "services/policy/request_context.h"
#include "services/search/indexer/mailbox_messages.h"
#include "services/search/indexer/plain_text.h"
#include "services/search/indexer/source_document.h"
#include "services/search/sources/directory_reader.h"

namespace sandstore::search {
namespace {

constexpr size_t kFileHitsPerPageMax = 1000;
constexpr size_t kFileParameterBytesMax = 16 << 10;
constexpr size_t kFileTypesMax = 64;
constexpr size_t kPreviewsMax = 10;

const std::string& short_text(const Json& value, const std::string& key) {
    const std::string& text = value.as_string(key);
    if (text.size() > kFileParameterBytesMax)
        illegal_argument("[", key, "] is longer than ", kFileParameterBytesMax, " bytes");
    return text;
}

size_t count_up_to(size_t most, const Json& value, const std::string& key) {
    const auto count = static_cast<size_t>(value.as_int64(key));
    if (count > most) illegal_argument("[", key, "] must be between 0 and ", most);
    return count;
}

// A directory or a whole bucket ends with a slash.
std::string checked_path_filter(const std::string& given) {
    if (given.starts_with("s3://")) return given.find('/', 5) == given.npos ? given + "/" : given;
    if (!given.starts_with('/')) illegal_argument("[path] must be an absolute path or s3://BUCKET[/PREFIX]");
    std::string path;
    for (const std::string& name : split_list(given, '/')) str_append(&path, "/", name);
    return as_directory(path);
}

std::string checked_time(const std::string& given, const std::string& key) {
    if (given == "today") return "now/d";
    if (given == "yesterday") return "now-1d/d";
    try {
        DateFormat().parse_math(given, 0);
    } catch (const Error&) {
        illegal_argument(
            "[", key,
            "] must be a time such as 2026-03-01, 2026-03-01T14:30, today, yesterday, now-12h or now-7d, but is [",
            given, "]");
    }
    return given;
}

}  // namespace

std::string top_of(const AttachedSource& source) {
    return source.is_bucket() ? source.text() : as_directory(source.directory);
}

Json field_query(std::string_view kind, std::string_view field, Json value) {
    Json query;
    query[kind][field] = std::move(value);
    return query;
}

Json key_prefix_query(const std::string& prefix) {
    if (prefix.empty()) return Json::object({{"match_all", Json::object()}});
    return field_query("prefix", kSyncKeyField, to_hex(prefix));
}

FileRequest FileRequest::parse(const Json& body) {
    FileRequest request;
    if (body.is_null()) return request;
    for (const auto& [key, value] : body.as_object("request body")) {
        if (key == "query") {
            request.query = extract_text(short_text(value, key), false).value_or("");  // In the form of indexed files.
            if (request.query.find_first_not_of(" \t\r\n") == std::string::npos) illegal_argument("[query] is empty");
        } else if (key == "from") {
            request.from = count_up_to(kFileHitsWindow, value, key);
        } else if (key == "size") {
            request.size = count_up_to(kFileHitsPerPageMax, value, key);
        } else if (key == "words_only") {
            request.words_only = value.as_bool(key);
        } else if (key == "unread") {
            request.lists_unread = value.as_bool(key);
            if (request.lists_unread && body.find("query") != nullptr) illegal_argument("[unread] takes no [query]");
        } else if (key == "snippets") {
            request.has_snippets = value.as_bool(key);
        } else if (key == "preview") {
            request.is_preview = value.as_bool(key);
        } else if (key == "message") {
            request.message = short_text(value, key);
        } else if (key == "allow_partial_results") {
            request.allows_partial_results = value.as_bool(key);
        } else if (key == "marks") {
            if (value.items().size() != 2) illegal_argument("[marks] must be an array of two strings");
            for (const Json& mark : value.items()) request.marks.push_back(short_text(mark, key));
        } else if (key == "path") {
            request.path = checked_path_filter(short_text(value, key));
        } else if (key == "types") {
            if (value.as_array(key).size() > kFileTypesMax)
                illegal_argument("[types] has more than ", kFileTypesMax, " entries");
            for (const Json& type : value.items())
                request.extensions.push(lower_case(short_text(type, key).substr(type.text().rfind('.') + 1)));
        } else if (key == "since" || key == "before") {
            request.modified.add(key == "since" ? "gte" : "lt", checked_time(short_text(value, key), key));
        } else {
            fail(400, "parse_exception", "unknown key [", key, "] for a file search");
        }
    }
    if (request.is_preview && request.size > kPreviewsMax)
        illegal_argument("[size] must be at most ", kPreviewsMax, " for a [preview]");
    if (!request.message.empty() && (request.message.size() != kMessageIdBytes || request.path.empty()))
        illegal_argument("[message] must be the id from a hit, and needs the mailbox's [path]");
    if (request.from + request.size > kFileHitsWindow)
        illegal_argument("[from] plus [size] must be at most ", kFileHitsWindow);
    return request;
}

Json FileRequest::filters_for(const AttachedSource& source) const {
    Json filters = Json::array({key_prefix_query("")});
    if (!extensions.is_null()) filters.push(field_query("terms", "extension", extensions));
    if (!modified.is_null()) filters.push(field_query("range", "modified", modified));
    const std::string top = top_of(source);
    if (top.starts_with(path)) return message.empty() ? filters : Json();
    if (!path.starts_with(top)) return {};
    std::string prefix = source.prefix + path.substr(top.size());
    if (!source.is_bucket()) std::ranges::replace(prefix, '/', kKeySeparator);
    if (!message.empty()) {
        if (!source.is_bucket()) prefix.pop_back();
        filters.push(field_query("term", kSyncKeyField, to_hex(message_key(prefix, message))));
        return filters;
    }
    Json& choices = filters.push(Json())["bool"]["should"];
    choices.push(key_prefix_query(prefix));
    if (!source.is_bucket())
        choices.push(field_query("term", kSyncKeyField, to_hex(prefix.substr(0, prefix.size() - 1))));
    return filters;
}

}  // namespace sandstore::search
