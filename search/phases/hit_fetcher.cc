#include "search/phases/hit_fetcher.h"

#include <algorithm>
#include <numeric>

#include "search/base/error.h"
#include "search/base/json_size.h"
#include "search/highlight/highlighter.h"
#include "search/mapping/mapping.h"
#include "search/phases/file_passages.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kWorkPerFetch = 1024;  // In the units of Budget::work().
constexpr int64_t kHitPrimaryTerm = 1;

// Adds `_ignored`: the fields whose values were malformed. They are indexed only as terms, of which there are few.
void add_ignored_fields(const SegmentReader& segment, DocId doc, Budget* budget, Json* hit) {
    if (segment.field("_ignored") == nullptr) return;
    for (TermCursor terms = segment.terms("_ignored"); terms.next(); budget->work(1)) {
        if (segment.postings(terms.info()).advance(doc) == doc) (*hit)["_ignored"].push(terms.term());
    }
}

}  // namespace

HitFetcher::HitFetcher(const ShardSearch& search, const HitOptions& options, const SortPlan& sort,
                       const ShardReader& reader, Budget* budget, const HitScope& scope)
    : search_(search),
      options_(options),
      sort_(sort),
      reader_(reader),
      mapping_(*search.definition->mapping()),
      budget_(budget),
      skips_passages_(can_skip_stored_passages(*search.definition, options, scope.nested != nullptr)),
      root_(scope.root != nullptr ? scope.root : &own_root_),
      named_(named_queries(search.user_query)),
      explained_(scope.query ? scope.query : search.query) {
    if (scope.nested != nullptr) objects_.emplace(*scope.nested, reader, budget);
    const QueryPtr queries[] = {objects_ ? scope.query : search.user_query, objects_ ? nullptr : search.post_filter};
    inner_hits_ = InnerHitsFetcher::make(search, queries, reader, budget, root_);
    const SourceOptions& source = mapping_.source_options();
    mapping_filter_ = {source.is_enabled, source.includes, source.excludes};
    if (!source.is_enabled && (!options.fields.empty() || (options.source.enabled && !options.source.selects_all()))) {
        illegal_argument("unable to fetch fields from _source field: _source is disabled in the mappings for index [",
                         search.definition->name, "]");
    }
    if (options.stored_fields) {
        for (const std::string& pattern : *options.stored_fields) want_fields(Wanted::From::kStored, pattern, "");
    }
    for (const auto& [pattern, format] : options.docvalue_fields) want_fields(Wanted::From::kColumn, pattern, format);
    for (const auto& [pattern, format] : options.fields) want_fields(Wanted::From::kSource, pattern, format);
    if (!options.script_fields.empty()) {
        script_fields_ =
            std::make_unique<ScriptFieldReader>(options.script_fields, search.query_context(budget), reader);
    }
    if (!options.highlight.is_null()) {
        query_context_ = search.query_context(budget);
        const auto analyzed_max = static_cast<size_t>(search.definition->settings().highlight_max_analyzed_offset);
        highlighter_ = std::make_unique<Highlighter>(options.highlight, scope.query ? *scope.query : *search.user_query,
                                                     query_context_, analyzed_max);
        parses_source_ = true;
    }
    if (search.post_filter) {
        for (NamedQuery& named : named_queries(search.post_filter)) named_.push_back(std::move(named));
    }
}

HitFetcher::~HitFetcher() = default;

void HitFetcher::want_fields(Wanted::From from, const std::string& pattern, const std::string& format) {
    if (from == Wanted::From::kColumn && (pattern == "_id" || pattern == "_index" || pattern == "_seq_no")) {
        wanted_.push_back({from, pattern, nullptr, ""});
    }
    if (from == Wanted::From::kStored && mapping_.find_object(pattern) != nullptr) {
        illegal_argument("field [", pattern, "] isn't a leaf field");
    }
    if (pattern.find('*') != std::string::npos) budget_->work(mapping_.fields().size());
    for (const Mapping::Match& match : mapping_.fields_matching(pattern)) {
        const Field& field = *match.field;
        if (from != Wanted::From::kColumn && field.is_metadata) continue;
        if (from == Wanted::From::kStored && !field.is_stored) continue;
        budget_->reserve(sizeof(Wanted) + match.name.size() + format.size(), "fields");
        Wanted& wanted = wanted_.emplace_back(Wanted{from, std::string(match.name), &field, format});
        if (from != Wanted::From::kColumn) {
            parses_source_ = true;
            continue;
        }
        if (!field.has_points() || !field.has_doc_values) field.require_aggregatable();
        if (format.empty()) continue;
        if (field.is_number()) {
            wanted.number_format.emplace(format);
        } else if (field.type == FieldType::kDate) {
            wanted.date_format.emplace(format);
        } else {
            illegal_argument("Field [", match.name, "] of type [", field.type_name,
                             "] does not support custom formats");
        }
    }
}

// The `matched_queries` of each hit, or null. A scorer only moves forward, so the hits are visited in document order.
std::vector<Json> HitFetcher::matched_queries(std::span<const Hit> hits) {
    std::vector<Json> matched(hits.size());
    if (named_.empty()) return matched;
    std::vector<size_t> order(hits.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, [&](size_t a, size_t b) { return hits[a].document < hits[b].document; });
    const Scoring scoring = options_.shows_named_scores ? Scoring::kAll : Scoring::kNone;
    for (const NamedQuery& named : named_) {
        const Weight weight(named.query, reader_, scoring, budget_, search_.statistics());
        std::unique_ptr<Scorer> scorer;
        uint32_t segment = UINT32_MAX;
        budget_->work(hits.size());
        for (const size_t index : order) {
            const DocAddress address = reader_.address_of(hits[index].document);
            if (std::exchange(segment, address.segment) != address.segment) scorer = weight.scorer(segment);
            if (!scorer->matches(address.doc)) continue;
            budget_->reserve(sizeof(Json::Member) + named.name.size(), "matched_queries");
            if (options_.shows_named_scores) {
                matched[index][named.name] = scorer->score();
            } else {
                matched[index].push(named.name);
            }
        }
    }
    return matched;
}

// Reads only columns, which is much faster, if neither the source nor a routing value is needed.
StoredDocument HitFetcher::read_document(const DocAddress& address) const {
    const SegmentReader& segment = *reader_.segments()[address.segment].reader;
    if (options_.source.enabled || segment.field("_routing") != nullptr) {
        return segment.document(address.doc);
    }
    StoredDocument document;
    if (options_.shows_id) document.id = segment.id(address.doc);
    if (options_.shows_version || options_.shows_seq_no) {
        const DocumentVersion version = segment.version(address.doc);
        document.version = version.version;
        document.seq_no = version.seq_no;
    }
    return document;
}

Json HitFetcher::explanation(const DocAddress& address, bool* is_match) {
    if (!explainer_) explainer_.emplace(explained_, reader_, Scoring::kAll, budget_, search_.statistics());
    return explainer_->explain(address.segment, address.doc, is_match);
}

Json HitFetcher::column_values(const Wanted& wanted, const DocAddress& address) const {
    const SegmentReader& segment = *reader_.segments()[address.segment].reader;
    Json values;
    if (wanted.field == nullptr) {
        if (wanted.name == "_id") values.push(segment.id(address.doc));
        if (wanted.name == "_index") values.push(search_.definition->name);
        if (wanted.name == "_seq_no") values.push(segment.version(address.doc).seq_no);
    } else if (wanted.field->has_strings()) {
        StringColumn column = segment.strings(wanted.field->path);
        for (const int64_t ordinal : column.ordinals().values(address.doc)) {
            values.push(wanted.field->string_to_text(column.value(ordinal)));
        }
    } else {
        NumericColumn column = segment.numbers(wanted.field->path);
        for (const int64_t number : column.values(address.doc)) {
            if (wanted.field->has_points()) {
                const GeoPoint point = decode_point(number);
                values.push(str_cat(java_text(point.latitude), ", ", java_text(point.longitude)));
            } else if (wanted.date_format) {
                const DateFormat& format = *wanted.date_format;
                values.push(wanted.field->has_nanos ? format.format_nanos(number) : format.format(number));
            } else if (wanted.number_format) {
                values.push(wanted.number_format->format(wanted.field->to_double(number)));
            } else {
                values.push(wanted.field->number_to_json(number));
            }
        }
    }
    return values;
}

// The hit's `fields`, or null.
Json HitFetcher::field_values(const DocAddress& address, const Json& source) const {
    Json fields;
    uint64_t bytes = 0;           // Aliases and repeated patterns can multiply the values of a document.
    std::optional<Json> visible;  // The source without what the mapping excludes.
    if (!options_.fields.empty() && !mapping_filter_.selects_all()) visible = mapping_filter_.apply(source.dump());
    for (const Wanted& wanted : wanted_) {
        budget_->work(fields.members().size() + source.members().size() + 1);
        const Json& from = wanted.from == Wanted::From::kSource && visible ? *visible : source;
        Json values = wanted.from == Wanted::From::kColumn
                          ? column_values(wanted, address)
                          : mapping_.fetch(*wanted.field, from, {search_.now_ms, wanted.format, ""});
        if (values.items().empty()) continue;
        const size_t more = json_size(values).text_bytes + values.items().size() * sizeof(Json);
        budget_->reserve(more, "fields");
        bytes += more;
        Json& list = fields[wanted.name];
        if (wanted.from != Wanted::From::kColumn) list = Json();
        for (Json& value : values.items()) list.push(std::move(value));
    }
    if (script_fields_) script_fields_->add_values(address, &fields);
    budget_->release(bytes);  // The caller charges the rendered hit.
    return fields;
}

// Adds `_source`, `fields` and `highlight`.
void HitFetcher::add_content(const DocAddress& address, std::string source, const Json& parsed, Json* hit) const {
    if (options_.source.enabled && mapping_filter_.enabled) {
        if (!mapping_filter_.selects_all()) source = mapping_filter_.apply(std::move(source)).dump();
        hit->add("_source", options_.source.apply(std::move(source)));
    }
    if (Json fields = field_values(address, parsed); !fields.is_null()) hit->add("fields", std::move(fields));
    if (!highlighter_) return;
    if (Json fragments = highlighter_->highlight(parsed, budget_); !fragments.is_null()) {
        hit->add("highlight", std::move(fragments));
    }
}

Json HitFetcher::render(const Hit& hit, Json matched) {
    const DocAddress address = reader_.address_of(hit.document);
    NestedSources::Object object;
    if (objects_) object = objects_->read(address, skips_passages_, root_);
    // A large source is parsed once, and only the selected part of it is filtered further.
    const bool narrows = options_.source.enabled && !options_.source.includes.empty();
    const bool uses_root =
        !objects_ &&
        (parses_source_ || (narrows && (skips_passages_ || inner_hits_ || !mapping_filter_.selects_all())));
    const ParsedDocument* root = uses_root ? &root_->load(reader_, address, skips_passages_, budget_) : nullptr;
    if (uses_root) {
        object.document = root->document;
        if (options_.source.enabled)
            object.document.source = narrows ? options_.source.narrow(root->source) : root->text;
    }
    StoredDocument document = objects_ || uses_root ? std::move(object.document) : read_document(address);
    const Json parsed_object = objects_ && parses_source_ ? Json::parse(document.source) : Json();
    budget_->work(kWorkPerFetch + document.source.size() / 16);
    Json json = Json::object();
    json.members().reserve(6);
    json.add("_index", search_.definition->name);
    if (options_.shows_id || objects_) json.add("_id", std::move(document.id));
    if (objects_) json.add("_nested", std::move(object.identity));
    if (options_.shows_version) json.add("_version", document.version);
    if (options_.shows_seq_no) {
        json.add("_seq_no", document.seq_no);
        json.add("_primary_term", kHitPrimaryTerm);
    }
    json.add("_score", options_.tracks_scores || sort_.sorts_by_score() ? Json(hit.score) : Json());
    if (options_.shows_id && !document.routing.empty()) json.add("_routing", std::move(document.routing));
    if (options_.shows_id) add_ignored_fields(*reader_.segments()[address.segment].reader, address.doc, budget_, &json);
    add_content(address, std::move(document.source), uses_root ? root->source : parsed_object, &json);
    if (Json* source = objects_ ? json.find("_source") : nullptr) *source = objects_->unwrap(*source);
    if (!hit.values.empty()) json.add("sort", sort_.values_to_json(hit));
    if (!matched.is_null()) json.add("matched_queries", std::move(matched));
    bool is_match = false;
    if (options_.shows_explanation) json.add("_explanation", explanation(address, &is_match));
    return json;
}

std::vector<std::string> HitFetcher::fetch(std::span<const Hit> hits, size_t bytes_max) {
    std::vector<Json> matched = matched_queries(hits);
    if (inner_hits_) inner_hits_->select(hits);
    std::vector<std::string> rendered;
    size_t bytes = 0;
    for (size_t i = 0; i < hits.size() && bytes <= bytes_max; ++i) {
        Json json = render(hits[i], std::move(matched[i]));
        if (inner_hits_) json.add("inner_hits", inner_hits_->render(i));
        const std::string& text = rendered.emplace_back(json.dump());
        budget_->reserve(text.size(), "fetched hits");
        bytes += text.size();
    }
    return rendered;
}

std::string HitFetcher::explain(std::string_view id) {
    Json json = Json::object({{"_index", search_.definition->name}, {"_id", id}, {"matched", false}});
    const std::optional<DocAddress> address = reader_.find_id(id);
    if (!address) return json.dump();
    bool is_match = false;
    json.add("explanation", explanation(*address, &is_match));
    json["matched"] = is_match;
    if (!options_.is_source_given && !options_.stored_fields) return json.dump();
    StoredDocument document = reader_.segments()[address->segment].reader->document(address->doc);
    Json& get = json.add("get", Json::object({{"_seq_no", document.seq_no}, {"_primary_term", kHitPrimaryTerm}}));
    if (!document.routing.empty()) get.add("_routing", document.routing);
    get.add("found", true);
    const Json parsed = parses_source_ ? Json::parse(document.source) : Json();
    add_content(*address, std::move(document.source), parsed, &get);
    return json.dump();
}

}  // namespace sandstore::search
