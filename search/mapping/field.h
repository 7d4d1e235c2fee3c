// One field of a mapping: its type, its parameters, and the conversions between JSON values and stored values.
//
// What the store holds for a field, under the name `path`:
//   text                     terms; also strings (its terms) with `fielddata`
//   keyword                  terms and strings
//   numbers, date, boolean   numbers
//   range types              terms (range_field.h)
//   ip                       strings of 16 bytes, which sort as the addresses do
//   geo_point                numbers, from encode_point() (geo.h)
//   knn_vector               a vector
//   completion               terms (completion.h)
//   binary                   nothing
// has_terms(), has_numbers() and has_strings() take the parameters into account. A field with neither numbers nor
// strings also adds its path as a term to kFieldNamesField, as does a text without terms. So `exists` is: the document
// has a number, has a string, or has that term. An object exists if any of Mapping::fields_matching(path + ".*") does.
//
// Each value of a nested field is a document of the next level (store/nested_objects.h), which holds the fields below.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/analysis/analyzer.h"
#include "search/base/document.h"
#include "search/base/json.h"
#include "search/base/values.h"
#include "search/mapping/vector_field.h"

namespace sandstore::search {

class DateFormat;

inline constexpr std::string_view kFieldNamesField = "_field_names";
// Each nested object has its field's path as a term, and its position among its parent's values as a number.
inline constexpr std::string_view kNestedPathField = "_nested_path";
inline constexpr size_t kTermBytesMax = 32766;

enum class FieldType : uint8_t {
    kText,
    kKeyword,
    kByte,
    kShort,
    kInteger,
    kLong,
    kHalfFloat,
    kFloat,
    kDouble,
    kScaledFloat,
    kDate,
    kBoolean,
    kIp,
    kBinary,
    kGeoPoint,
    kCompletion,
    kKnnVector,
    kRange,
    kAlias,
    kObject,
    kNested,
};

// Both ends are included. These are column values.
struct NumberRange {
    bool is_empty() const { return min > max; }

    int64_t min = INT64_MIN;
    int64_t max = INT64_MAX;
};

// Both ends are included, and have 16 bytes.
struct AddressRange {
    bool is_empty() const { return min > max; }

    std::string min;
    std::string max;
};

enum class RangeRelation : uint8_t { kIntersects, kContains, kWithin };  // Of a document's range to that of a query.

// The bounds of a range query. A null value is an open end.
struct RangeBounds {
    Json from;
    Json to;
    bool includes_from = true;
    bool includes_to = true;
    RangeRelation relation = RangeRelation::kIntersects;  // Only for the range types.
};

// How a request's dates are read and written. Other types ignore it.
struct DateOptions {
    int64_t now_ms = 0;     // For "now" in date math.
    std::string format;     // Empty: the field's.
    std::string time_zone;  // Empty: UTC.
};

// Functions that convert a request's value throw 400, with the error that OpenSearch reports as the cause.
struct Field {
    bool is_integer() const { return type >= FieldType::kByte && type <= FieldType::kLong; }
    // The column holds sortable_of() the value, after rounding to the type's precision.
    bool is_floating() const { return type >= FieldType::kHalfFloat && type <= FieldType::kScaledFloat; }
    bool is_number() const { return is_integer() || is_floating(); }
    bool is_string() const { return type == FieldType::kText || type == FieldType::kKeyword; }
    bool is_object() const { return type == FieldType::kObject || type == FieldType::kNested; }

    bool has_points() const { return type == FieldType::kGeoPoint && (is_indexed || has_doc_values); }
    bool is_searchable() const {
        return type == FieldType::kRange ? is_indexed : type <= FieldType::kIp && (is_indexed || has_doc_values);
    }
    bool is_aggregatable() const { return type <= FieldType::kIp && has_doc_values; }
    bool has_terms() const { return is_string() && is_searchable(); }
    bool has_numbers() const { return !is_string() && type <= FieldType::kBoolean && is_searchable(); }
    bool has_strings() const { return type == FieldType::kIp ? is_searchable() : is_string() && has_doc_values; }

    // These throw 400 with OpenSearch's explanation unless queries, or sorts and aggregations, can use the field.
    void require_searchable() const;
    void require_aggregatable() const;

    // For text and keyword: the term that a term-level query looks for. A keyword's normalizer applies.
    std::string term_of(const Json& value) const;

    // For numbers, dates and booleans: the column values that a term query or a range query matches. A fraction matches
    // no integer; a date matches the whole period that it names.
    NumberRange numbers_equal_to(const Json& value, const DateOptions& dates = {}) const;
    NumberRange numbers_in(const RangeBounds& bounds, const DateOptions& dates = {}) const;
    // The column value for `missing` and `search_after`. Fractions of integers are cut off; dates are rounded down.
    int64_t number_of(const Json& value, const DateOptions& dates = {}) const;
    double to_double(int64_t number) const {
        return is_floating() ? double_of_sortable(number) : static_cast<double>(number);
    }
    // A column value as `docvalue_fields` shows it: a number, a boolean, or a date as a string.
    Json number_to_json(int64_t number, const DateOptions& dates = {}) const;

    // For ip. A term may be an address or a CIDR block.
    AddressRange addresses_equal_to(const Json& value) const;
    AddressRange addresses_in(const RangeBounds& bounds) const;

    // For fields with strings: a JSON value as a column value and back. Only ip changes it.
    std::string string_of(const Json& value) const;
    std::string string_to_text(std::string_view stored) const;

    std::string path;  // Such as "user.name.keyword".
    FieldType type = FieldType::kObject;
    std::string_view type_name;  // As in the mapping.

    bool is_indexed = true;      // `index`. If false, queries on doc values still work, with a constant score.
    bool has_doc_values = true;  // `doc_values`, or `fielddata` of text.
    bool is_stored = false;      // `store`. The values come from Mapping::fetch().
    bool has_norms = false;
    bool has_offsets = false;  // By `index_options` or `term_vector`. None are stored, but highlighting has no limit.
    IndexedField::Postings postings = IndexedField::Postings::kDocuments;
    float boost = 1;                      // Multiplies the scores of term and match queries.
    bool has_boolean_similarity = false;  // A matching term scores its boost instead of BM25.
    bool is_metadata = false;             // _routing and _ignored.
    bool is_multi_field = false;
    const Field* nested_scope = nullptr;  // The closest nested field above it.
    uint32_t nested_level = 0;            // The number of nested fields on its path, itself included.
    VectorOptions vector;                 // For knn_vector.

    // For text, keyword and completion, never null. A keyword's analyzers produce one term, and apply its normalizer.
    const Analyzer* analyzer = nullptr;
    const Analyzer* search_analyzer = nullptr;
    const Analyzer* search_quote_analyzer = nullptr;  // For phrases.
    bool has_normalizer = false;
    uint32_t position_gap = Analyzer::kPositionGapDefault;

    std::shared_ptr<const DateFormat> date_format;   // For date, never null.
    std::shared_ptr<const DateFormat> print_format;  // For output. Usually the same.
    bool has_nanos = false;                          // A date_nanos, which is a kDate whose column holds nanoseconds.
    std::shared_ptr<const Field> range_element;      // For the range types: a field of the type of their bounds.
    double scaling_factor = 1;
    uint32_t ignore_above = INT32_MAX;  // In UTF-16 units.
    bool ignores_malformed = false;
    bool coerces = true;
    Json null_value;
    std::vector<std::string> copy_to;
    std::vector<const Field*> multi_fields;
    // Where its values are in a source: its own path or, for a multi-field, its parent's, and those copied to it.
    std::vector<std::string> source_paths;
    const Field* alias_target = nullptr;

    Json definition;  // As `_mapping/field` shows it.
};

// The values of `field` in a source, in order and unconverted, with arrays flattened. Includes nulls.
std::vector<const Json*> source_values(const Field& field, const Json& source);

// An IPv4 or IPv6 address as 16 bytes, and back to its shortest text.
std::optional<std::string> parse_ip_address(std::string_view text);
std::string format_ip_address(std::string_view bytes);

}  // namespace sandstore::search
