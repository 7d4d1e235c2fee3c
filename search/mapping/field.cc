#include "search/mapping/field.h"

#include "search/base/error.h"
#include "search/mapping/field_values.h"

namespace sandstore::search {
namespace {

// `rest` is what remains of the path. A key of the source may have dots itself.
void collect_source_values(const Field& field, const Json& value, std::string_view rest,
                           std::vector<const Json*>* out) {
    if (rest.empty() ? is_list_of_values(field, value) : value.is_array()) {
        for (const Json& item : value.items()) collect_source_values(field, item, rest, out);
    } else if (rest.empty()) {
        out->push_back(&value);
    } else {
        for (const auto& [key, child] : value.members()) {
            if (!rest.starts_with(key) || (key.size() < rest.size() && rest[key.size()] != '.')) continue;
            collect_source_values(field, child, rest.substr(std::min(key.size() + 1, rest.size())), out);
        }
    }
}

}  // namespace

std::vector<const Json*> source_values(const Field& field, const Json& source) {
    std::vector<const Json*> values;
    for (const std::string& path : field.source_paths) collect_source_values(field, source, path, &values);
    return values;
}

void Field::require_searchable() const {
    if (is_searchable()) return;
    if (type == FieldType::kGeoPoint || type == FieldType::kKnnVector) {
        fail(400, "query_shard_exception",
             type == FieldType::kGeoPoint
                 ? "Geometry fields do not support exact searching, use dedicated geometry queries instead: ["
                 : "KNN vector do not support exact searching, use KNN queries instead: [",
             path, "]");
    }
    if (type == FieldType::kCompletion) unsupported("queries on the completion field [", path, "]");
    if (type == FieldType::kRange) illegal_argument("Cannot search on field [", path, "] since it is not indexed.");
    if (type == FieldType::kBinary) illegal_argument("Binary fields do not support searching");
    illegal_argument(
        "Cannot search on field [", path, "] since it is ",
        type == FieldType::kText ? "not indexed." : "both not indexed, and does not have doc_values enabled.");
}

void Field::require_aggregatable() const {
    if (is_aggregatable()) return;
    if (type == FieldType::kText) {
        illegal_argument(
            "Text fields are not optimised for operations that require per-document field data like "
            "aggregations and sorting, so these operations are disabled by default. Please use a keyword "
            "field instead. Alternatively, set fielddata=true on [",
            path,
            "] in order to load field data by "
            "uninverting the inverted index. Note that this can use significant memory.");
    }
    if (type == FieldType::kGeoPoint && has_doc_values) {
        illegal_argument("can't sort on geo_point field without using specific sorting feature, like geo_distance");
    }
    if (has_doc_values) unsupported("sorting and aggregations on the ", type_name, " field [", path, "]");
    illegal_argument("Can't load fielddata on [", path, "] because fielddata is unsupported on fields of type [",
                     type_name, "]. Use doc values instead.");
}

std::string Field::term_of(const Json& value) const {
    const std::string& text = value.as_string(path);
    return has_normalizer ? analyzer->normalize(text) : text;
}

}  // namespace sandstore::search
