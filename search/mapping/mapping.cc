#include "search/mapping/mapping.h"

#include "search/analysis/unicode.h"
#include "search/base/json_size.h"
#include "search/mapping/definition.h"
#include "search/mapping/document_walker.h"
#include "search/mapping/field_values.h"
#include "search/mapping/range_field.h"
#include "search/mapping/tree.h"

namespace sandstore::search {
namespace {

Json canonical_for(const Json& mappings, const AnalyzerSet& analyzers, const MappingSettings& settings) {
    DefinitionContext context{analyzers, settings};
    return canonical_mapping(without_type_name(mappings), &context);
}

std::shared_ptr<const Mapping> checked_mapping(Json canonical, std::shared_ptr<const AnalyzerSet> analyzers,
                                               const MappingSettings& settings) {
    auto tree = std::make_unique<const MappingTree>(std::move(canonical), std::move(analyzers), settings);
    tree->check_limits();
    return std::make_shared<const Mapping>(std::move(tree));
}

std::shared_ptr<const Mapping> merge_into_tree(const MappingTree& tree, const Json& update, MergeMode mode) {
    Json json = tree.json;
    merge_mapping(&json, canonical_for(update, *tree.analyzers, tree.settings), without_type_name(update), mode);
    return checked_mapping(std::move(json), tree.analyzers, tree.settings);
}

// Null if the field ignores the value. Throws if it is malformed.
Json fetched_value(const Field& field, const Json& value, const DateOptions& dates) {
    if (field.type == FieldType::kGeoPoint) {
        const GeoPoint point = parse_geo_point(field, value);
        if (dates.format == "wkt")
            return str_cat("POINT (", java_text(point.longitude), " ", java_text(point.latitude), ")");
        return Json::object({{"coordinates", Json::array({point.longitude, point.latitude})}, {"type", "Point"}});
    }
    if (field.type == FieldType::kKnnVector || field.type == FieldType::kCompletion) return value;
    if (field.type == FieldType::kRange) return fetched_range(field, value, dates);
    if (!value.is_scalar()) return {};
    if (field.is_string() || field.type == FieldType::kBinary) {
        if (value.text().size() > field.ignore_above && utf16_length(value.text()) > field.ignore_above) return {};
        return field.term_of(value);
    }
    if (field.type == FieldType::kIp) return format_ip_address(document_address(value));
    const std::optional<int64_t> number = document_number(field, value);
    if (!number) return field.null_value;
    if (field.type == FieldType::kFloat || field.type == FieldType::kHalfFloat) {
        return static_cast<float>(parse_double(value.text()).value_or(field.to_double(*number)));
    }
    return field.number_to_json(*number, dates);
}

}  // namespace

Mapping::Mapping(std::unique_ptr<const MappingTree> tree) : tree_(std::move(tree)) {}
Mapping::~Mapping() = default;

std::shared_ptr<const Mapping> Mapping::make(const Json& mappings, std::shared_ptr<const AnalyzerSet> analyzers,
                                             const MappingSettings& settings) {
    if (!analyzers) analyzers = AnalyzerSet::built_in();
    Json canonical;
    try {
        canonical = canonical_for(mappings, *analyzers, settings);
    } catch (const Error& cause) {
        if (cause.kind == Error::Kind::kMappingLimit) throw;
        Error error(400, std::string(kMapperParsing), "Failed to parse mapping [_doc]: " + cause.reason);
        error.caused_by(cause).kind = Error::Kind::kWholeMapping;
        throw Error(std::move(error));
    }
    return checked_mapping(std::move(canonical), std::move(analyzers), settings);
}

std::shared_ptr<const Mapping> Mapping::restore(const Json& mappings, std::shared_ptr<const AnalyzerSet> analyzers,
                                                const MappingSettings& settings) {
    if (!analyzers) analyzers = AnalyzerSet::built_in();
    MappingSettings unlimited = settings;
    unlimited.total_fields_limit = unlimited.depth_limit = INT64_MAX;
    Json canonical = canonical_for(mappings, *analyzers, unlimited);
    return std::make_shared<const Mapping>(
        std::make_unique<const MappingTree>(std::move(canonical), std::move(analyzers), settings));
}

std::shared_ptr<const Mapping> Mapping::merged(const Json& update) const {
    return merge_into_tree(*tree_, update, MergeMode::kUpdate);
}

std::shared_ptr<const Mapping> Mapping::with_new_fields(const Json& new_fields) const {
    return merge_into_tree(*tree_, new_fields, MergeMode::kKeepExisting);
}

const Json& Mapping::to_json() const {
    return tree_->json;
}
const std::vector<const Field*>& Mapping::fields() const {
    return tree_->fields;
}
const AnalyzerSet& Mapping::analyzers() const {
    return *tree_->analyzers;
}
const SourceOptions& Mapping::source_options() const {
    return tree_->source_options;
}
bool Mapping::is_routing_required() const {
    return tree_->json.find("_routing") != nullptr;
}

const Field* Mapping::find(std::string_view path) const {
    if (path == kRoutingField) return tree_->routing;
    if (path == kIgnoredField) return tree_->ignored;
    const Field* field = tree_->at(path);
    if (field == nullptr || field->is_object()) return nullptr;
    return field->type == FieldType::kAlias ? field->alias_target : field;
}

const Field* Mapping::find_object(std::string_view path) const {
    const Field* field = tree_->at(path);
    return field != nullptr && field->is_object() ? field : nullptr;
}

std::vector<Mapping::Match> Mapping::fields_matching(std::string_view pattern) const {
    std::vector<Match> matches;
    const std::string_view prefix = pattern.substr(0, pattern.find('*'));
    if (prefix.size() == pattern.size()) {
        const Field* named = tree_->at(pattern);
        if (const Field* field = find(pattern)) matches.push_back({(named != nullptr ? named : field)->path, field});
        return matches;
    }
    constexpr size_t kPatternBytesMax = 1024;  // It is compared with every field.
    if (pattern.size() > kPatternBytesMax)
        illegal_argument("a field pattern may have at most ", kPatternBytesMax, " bytes");
    const auto end = tree_->by_path.end();
    for (auto entry = tree_->by_path.lower_bound(prefix); entry != end && entry->first.starts_with(prefix); ++entry) {
        const Field* field = entry->second;
        if (field->is_object() || !matches_pattern(pattern, field->path)) continue;
        matches.push_back({field->path, field->type == FieldType::kAlias ? field->alias_target : field});
    }
    return matches;
}

bool Mapping::check(const Json& source, Json* new_fields, std::string_view id, DocumentMemory* memory) const {
    // A source that an update has merged was never parsed as a whole, and every replica must parse it after the commit.
    if (json_size(source).values > Json::kValuesMax)
        illegal_argument("document [", id, "] would have more than ", Json::kValuesMax, " values");
    // A replica of such an index may run a release that cannot parse these.
    if (analyzers().limits().version == AnalysisVersion::kOriginal) refuse_huge_numbers(source);
    DocumentWalker walker(*tree_, nullptr, id, memory);
    walker.walk(source);
    if (!walker.has_new_fields()) return true;
    Json own = canonical_for(walker.new_fields(), *tree_->analyzers, tree_->settings);
    Json all = new_fields->is_null() ? Json::object() : *new_fields;
    merge_mapping(&all, own, Json(), MergeMode::kKeepExisting);
    if (all == *new_fields) return false;
    try {
        with_new_fields(all);
        *new_fields = std::move(all);
    } catch (const Error&) {
        with_new_fields(own);  // Throws if this document is at fault by itself.
    }
    return false;
}

void Mapping::index(const Json& source, IndexedDocument* out, std::string_view routing, DocumentMemory* memory) const {
    DocumentWalker(*tree_, out, {}, memory).walk(source, routing);
}

Json Mapping::fetch(const Field& field, const Json& source, const DateOptions& dates) const {
    if (const Field& element = field.range_element ? *field.range_element : field; element.type == FieldType::kDate) {
        element.number_to_json(0, dates);  // Throws for a bad format, which the loop would take for a bad value.
    } else if (!dates.format.empty() && field.type != FieldType::kGeoPoint) {
        illegal_argument("Field [", field.path, "] of type [", field.type_name, "] doesn't support formats.");
    }
    Json values = Json::array();
    if (field.type_name == "constant_keyword") return Json::array({field.null_value});
    // A null_value or a format can be far longer than the value that it stands for.
    constexpr size_t kFetchedBytesMax = size_t{256} << 20;
    size_t bytes = 0;
    for (const Json* value : source_values(field, source)) {
        if (bytes > kFetchedBytesMax)
            illegal_argument("the values of field [", field.path, "] take more than ", kFetchedBytesMax, " bytes");
        if (value->is_null()) value = &field.null_value;
        try {
            Json fetched = value->is_null() ? Json() : fetched_value(field, *value, dates);
            bytes += fetched.text().size();
            if (!fetched.is_null()) values.push(std::move(fetched));
        } catch (const Error&) {
            continue;  // The value was not indexed either.
        }
    }
    // A single vector is returned as its numbers. Those of several nested objects are a list of vectors.
    if (values.items().size() == 1 && values.items()[0].is_array()) return values.items()[0];
    return values;
}

Json Mapping::analyze(const Json& request) const {
    const Field* field = request.find("field") ? find(request.get("field").text()) : nullptr;
    if (field != nullptr && field->analyzer == nullptr) {
        illegal_argument("Can't process field [", field->path,
                         "], Analysis requests are only supported on tokenized fields");
    }
    return analyze_request(request, tree_->analyzers.get(), field != nullptr ? field->analyzer : nullptr);
}

}  // namespace sandstore::search
