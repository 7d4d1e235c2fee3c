#include "search/index/index_definition.h"

#include <algorithm>
#include <atomic>
#include <map>

#include "runtime/thread_mutex.h"
#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/index/attached_source.h"
#include "search/index/index_sort.h"
#include "search/index/routing_hash.h"
#include "search/mapping/mapping.h"

namespace sandstore::search {
namespace {

constexpr const char* kApproximateThresholdSetting = "index.knn.advanced.approximate_threshold";

constexpr std::string_view kDefinitionMagic = "SSID";
constexpr uint64_t kDefinitionFormat = 1;
constexpr std::string_view kVersionCreated = "136408427";  // OpenSearch's number for 2.19.6.

std::shared_ptr<const AnalyzerSet> analyzers_of(const IndexSettings& settings) {
    return AnalyzerSet::make(settings.analysis(),
                             {static_cast<int>(settings.max_ngram_diff), static_cast<int>(settings.max_shingle_diff),
                              static_cast<int>(settings.analyze_max_token_count), settings.analysis_version});
}

MappingSettings mapping_settings_of(const IndexSettings& settings) {
    MappingSettings result;
    result.total_fields_limit = settings.total_fields_limit;
    result.depth_limit = settings.depth_limit;
    result.nested_fields_limit = settings.nested_fields_limit;
    result.nested_objects_limit = settings.nested_objects_limit;
    result.field_name_length_limit = settings.field_name_length_limit;
    result.ignore_malformed = settings.ignore_malformed;
    result.coerce = settings.coerce;
    result.vector_space = settings.vector_space;
    // Indices of earlier releases keep their exact answers, and nodes of those releases cannot read codes.
    const auto threshold = settings.values.find(kApproximateThresholdSetting);
    result.has_vector_codes = settings.analysis_version >= AnalysisVersion::kFoldedAccents &&
                              (threshold == settings.values.end() || threshold->second.text() != "-1");
    return result;
}

// The settings on which a parsed mapping depends.
FlatSettings mapping_inputs(const IndexSettings& settings) {
    FlatSettings inputs;
    for (const auto& [name, value] : settings.values) {
        if (name.starts_with("index.analy") || name.starts_with("index.mapping.") || name.ends_with("_diff") ||
            name == "index.knn.space_type" || name == kApproximateThresholdSetting || name == kAnalysisVersionSetting) {
            inputs.emplace(name, value);
        }
    }
    return inputs;
}

// Returns the one parsed mapping that all indices with this text and these settings share. Daily indices and those of
// one template usually have equal mappings, which would otherwise be the largest part of an idle index. If no index
// has it yet, that is `parsed`, which may be null.
std::shared_ptr<const Mapping> shared_mapping(const std::shared_ptr<const std::string>& text,
                                              const IndexSettings& settings, std::shared_ptr<const Mapping> parsed) {
    struct Entry {
        std::shared_ptr<const std::string> text;
        FlatSettings inputs;
        std::shared_ptr<const Mapping> mapping;
    };
    struct Pool {
        ThreadMutex mutex;
        std::multimap<size_t, std::weak_ptr<Entry>> entries GUARDED_BY(mutex);  // By the hash of the text.
        size_t sweep_size GUARDED_BY(mutex) = 0;
    };
    static Pool* const pool = new Pool;  // Worker threads may outlive static objects.
    FlatSettings inputs = mapping_inputs(settings);
    const size_t hash = std::hash<std::string>()(*text);
    const MutexLock lock(pool->mutex);
    for (auto [at, end] = pool->entries.equal_range(hash); at != end; ++at) {
        const std::shared_ptr<Entry> entry = at->second.lock();
        if (entry && entry->inputs == inputs && *entry->text == *text) return {entry, entry->mapping.get()};
    }
    if (!parsed) return nullptr;
    if (pool->entries.size() >= pool->sweep_size) {
        std::erase_if(pool->entries, [](const auto& known) { return known.second.expired(); });
        pool->sweep_size = 2 * pool->entries.size() + 1;
    }
    const auto entry = std::make_shared<Entry>(Entry{text, std::move(inputs), std::move(parsed)});
    pool->entries.emplace(hash, entry);
    return {entry, entry->mapping.get()};
}

std::shared_ptr<const Mapping> make_new_mapping(const Json& mappings, const IndexSettings& settings) {
    std::shared_ptr<const AnalyzerSet> analyzers = analyzers_of(settings);
    try {
        return Mapping::make(mappings, std::move(analyzers), mapping_settings_of(settings));
    } catch (const Error& cause) {
        constexpr std::string_view kFailed = "Failed to parse mapping [_doc]: ";
        if (cause.type != "mapper_parsing_exception" || cause.kind == Error::Kind::kWholeMapping) throw;
        Error error(400, cause.type, str_cat(kFailed, cause.reason));
        error.with("root_cause", Json::array({cause.to_json()})).caused_by(cause);
        throw Error(std::move(error));
    }
}

}  // namespace

struct IndexDefinition::LazyMapping {
    explicit LazyMapping(std::shared_ptr<const std::string> json) : text(std::move(json)) {}

    const std::shared_ptr<const std::string> text;
    ThreadMutex mutex;  // Guards no field, since `is_parsed` publishes the result. Held while parsing.
    std::shared_ptr<const Mapping> parsed;  // Constant once `is_parsed` is set.
    std::atomic<bool> is_parsed = false;
    std::atomic<bool> was_used = true;
};

IndexDefinition::IndexDefinition() : mapping_(std::make_shared<LazyMapping>(std::make_shared<std::string>("{}"))) {}

IndexDefinition IndexDefinition::create(std::string name, std::string uuid, const Json& body, int64_t now_ms,
                                        AnalysisVersion analysis) {
    const FlatSettings given = flatten_settings(body.get("settings"), "index.");
    check_index_settings(given);
    FlatSettings values;
    apply_settings(given, &values);
    values.try_emplace("index.creation_date", str_cat(now_ms));
    values.try_emplace("index.number_of_replicas", "1");
    values.try_emplace("index.number_of_shards", "1");
    values.try_emplace("index.provided_name", name);
    values.try_emplace("index.replication.type", "DOCUMENT");
    values.try_emplace("index.uuid", uuid);
    values.try_emplace("index.version.created", kVersionCreated);
    if (analysis != AnalysisVersion::kOriginal) values[kAnalysisVersionSetting] = str_cat(static_cast<int>(analysis));

    IndexDefinition index;
    index.name = std::move(name);
    index.uuid = std::move(uuid);
    index.settings_ = IndexSettings::from(std::move(values));
    index.aliases = parse_aliases(body.get("aliases"));
    index.set_mapping(make_new_mapping(body.get("mappings"), index.settings_));
    return index;
}

// --- Encoding

std::string IndexDefinition::encode_without_mapping() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.raw(kDefinitionMagic);
    out.varint(kDefinitionFormat);
    out.string(name);
    out.string(uuid);
    out.varint(version);
    out.boolean(is_open());
    encode_settings(settings_.values, &out);
    out.string(aliases_to_json(aliases).dump());
    return bytes;
}

std::string IndexDefinition::encode() const {
    std::string bytes = encode_without_mapping();
    ByteWriter(&bytes).string(mapping_text());
    return bytes;
}

IndexDefinition IndexDefinition::decode(std::string_view bytes) {
    return decode(bytes, nullptr);
}

IndexDefinition IndexDefinition::decode(std::string_view bytes, std::shared_ptr<const std::string> mapping_text) {
    ByteReader in(bytes);
    if (in.raw(kDefinitionMagic.size()) != kDefinitionMagic) corrupt("these bytes are not an index definition");
    if (const uint64_t format = in.varint(); format != kDefinitionFormat) {
        corrupt("an index definition has the unknown format ", format, "; upgrade this node");
    }
    IndexDefinition index;
    index.name = in.string();
    index.uuid = in.string();
    index.version = in.varint();
    index.state = in.boolean() ? State::kOpen : State::kClosed;
    try {
        index.settings_ = IndexSettings::from(decode_settings(&in));
        index.aliases = parse_aliases(Json::parse(in.string()));
    } catch (const Error& error) {
        corrupt("cannot read the definition of index [", index.name, "]: ", error.reason);
    }
    if (!mapping_text) mapping_text = std::make_shared<std::string>(in.string());
    if (!in.at_end()) corrupt("the definition of index [", index.name, "] has trailing bytes");
    index.mapping_ = std::make_shared<LazyMapping>(std::move(mapping_text));
    return index;
}

// --- The mapping

const std::shared_ptr<const Mapping>& IndexDefinition::mapping() const {
    LazyMapping& lazy = *mapping_;
    if (!lazy.was_used.load(std::memory_order_relaxed)) lazy.was_used = true;
    if (lazy.is_parsed) return lazy.parsed;
    const MutexLock lock(lazy.mutex);
    if (!lazy.parsed) lazy.parsed = shared_mapping(lazy.text, settings_, nullptr);
    if (!lazy.parsed) {
        lazy.parsed = shared_mapping(
            lazy.text, settings_,
            Mapping::restore(Json::parse(*lazy.text), analyzers_of(settings_), mapping_settings_of(settings_)));
    }
    lazy.is_parsed = true;
    return lazy.parsed;
}

const std::string& IndexDefinition::mapping_text() const {
    return *mapping_->text;
}

void IndexDefinition::share_mapping_with(const IndexDefinition& other) {
    const bool is_same_text = mapping_->text == other.mapping_->text || mapping_text() == other.mapping_text();
    if (is_same_text && mapping_inputs(settings_) == mapping_inputs(other.settings_)) mapping_ = other.mapping_;
}

bool IndexDefinition::is_mapping_parsed() const {
    return mapping_->is_parsed;
}

bool IndexDefinition::is_mapping_idle() const {
    return mapping_->is_parsed && !mapping_->was_used.exchange(false);
}

void IndexDefinition::unload_mapping() {
    mapping_ = std::make_shared<LazyMapping>(mapping_->text);
}

bool IndexDefinition::set_mapping(std::shared_ptr<const Mapping> parsed) {
    auto text = std::make_shared<std::string>(parsed->to_json().dump());
    if (*text == mapping_text() && is_mapping_parsed()) return false;
    mapping_ = std::make_shared<LazyMapping>(std::move(text));
    mapping_->parsed = shared_mapping(mapping_->text, settings_, std::move(parsed));
    mapping_->is_parsed = true;
    return true;
}

bool IndexDefinition::merge_mapping(const Json& update) {
    refuse_change_if_attached(*this, "mapping");
    std::shared_ptr<const Mapping> merged = mapping()->merged(update);
    check_index_sort(settings_.values, *merged);
    return set_mapping(std::move(merged));
}

bool IndexDefinition::add_new_fields(const Json& new_fields) {
    return set_mapping(mapping()->with_new_fields(new_fields));
}

void IndexDefinition::set_settings(FlatSettings values) {
    IndexDefinition changed = *this;
    changed.settings_ = IndexSettings::from(std::move(values));
    if (mapping_inputs(changed.settings_) != mapping_inputs(settings_)) {
        changed.unload_mapping();
        changed.mapping();  // Throws if the mapping needs an analyzer that is now missing or invalid.
    }
    *this = std::move(changed);
}

// --- Requests

uint32_t IndexDefinition::shard_of(std::string_view routing) const {
    if (settings_.shards == 1) return 0;
    const int64_t slots = settings_.routing_shards;
    const int64_t slot = (routing_hash(routing) % slots + slots) % slots;
    return static_cast<uint32_t>(slot / (slots / settings_.shards));
}

const Alias* IndexDefinition::find_alias(std::string_view alias) const {
    const auto found = std::ranges::lower_bound(aliases, alias, std::less<>(), &Alias::name);
    return found != aliases.end() && found->name == alias ? &*found : nullptr;
}

void IndexDefinition::check_access(Access access) const {
    const bool is_for_documents = access == Access::kRead || access == Access::kWrite;
    if (is_for_documents && !is_open()) {
        Error error(400, "index_closed_exception", "closed");
        error.with("index", name).with("index_uuid", uuid);
        throw Error(std::move(error));
    }
    if (access == Access::kWrite) refuse_change_if_attached(*this, "documents");
    const IndexSettings::Blocks& blocks = settings_.blocks;
    const bool changes = access == Access::kWrite || access == Access::kWriteMetadata;
    std::string reasons;
    const auto add = [&](bool applies, std::string_view reason) {
        if (applies) str_append(&reasons, reasons.empty() ? "" : ", ", reason);
    };
    add(blocks.read_only && (changes || access == Access::kDeleteIndex), "FORBIDDEN/5/index read-only (api)");
    add(blocks.read && access == Access::kRead, "FORBIDDEN/7/index read (api)");
    add(blocks.write && access == Access::kWrite, "FORBIDDEN/8/index write (api)");
    add(blocks.metadata && !is_for_documents, "FORBIDDEN/9/index metadata (api)");
    const int status = reasons.empty() ? 429 : 403;
    add(blocks.read_only_allow_delete && changes,
        "TOO_MANY_REQUESTS/12/disk usage exceeded flood-stage watermark, index has read-only-allow-delete block");
    if (!reasons.empty()) fail(status, "cluster_block_exception", "index [", name, "] blocked by: [", reasons, "];");
}

}  // namespace sandstore::search
