#include "search/index/templates.h"

#include <algorithm>

#include "search/base/bytes.h"
#include "search/base/error.h"
#include "search/base/values.h"
#include "search/index/index_changes.h"
#include "search/index/index_expression.h"
#include "search/mapping/mapping.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kTemplateMagic = "SSIT";
constexpr uint64_t kTemplateFormat = 1;
constexpr size_t kTemplateNameBytesMax = 255;
constexpr size_t kTemplateListMax = 256;  // Of patterns, and of components.
constexpr size_t kTemplatesMax = 10'000;  // Of one kind.
constexpr std::string_view kTemplateNouns[] = {"index_template", "index template", "component template"};

[[noreturn]] void refuse_template(std::string_view name, std::string_view cause) {
    fail(400, "invalid_index_template_exception", "index_template [", name, "] invalid, cause [", cause, "]");
}

void check_template_names(const Template& parsed) {
    const std::string& name = parsed.name;
    const auto demand = [&](bool holds, std::string_view rule) {
        if (!holds) refuse_template(name, str_cat("Validation Failed: 1: ", rule, ";"));
    };
    demand(!name.empty() && name.size() <= kTemplateNameBytesMax, "name must have 1 to 255 bytes");
    demand(name.find(' ') == std::string::npos, "name must not contain a space");
    for (const char letter : {',', '#', '*'}) {
        demand(name.find(letter) == std::string::npos, str_cat("name must not contain a '", letter, "'"));
    }
    demand(name.front() != '_', "name must not start with '_'");
    demand(std::ranges::none_of(name, [](char letter) { return letter >= 'A' && letter <= 'Z'; }),
           "name must be lower cased");
    demand(parsed.patterns.size() <= kTemplateListMax && parsed.composed_of.size() <= kTemplateListMax,
           str_cat("a template may have at most ", kTemplateListMax, " patterns and as many components"));
    for (const std::string& pattern : parsed.patterns) {
        demand(pattern.size() <= kTemplateNameBytesMax, "an index pattern may have at most 255 bytes");
        demand(!pattern.starts_with('_'), str_cat("index_pattern [", pattern, "] must not start with '_'"));
        demand(pattern.find_first_of(" \"\\<|,>/?#:") == std::string::npos,
               str_cat("index_pattern [", pattern, R"(] must not contain any of [ , ", \, <, |, ,, >, /, ?, #, :])"));
    }
}

Json list_to_json(const std::vector<std::string>& items) {
    Json list = Json::array();
    for (const std::string& item : items) list.push(item);
    return list;
}

// Copies "settings", "mappings" and "aliases" in their normal form. With `all`, missing ones become empty objects.
void add_index_parts(const Json& given, bool all, Json* out) {
    if (all || !given.get("settings").is_null()) {
        const FlatSettings settings = flatten_settings(given.get("settings"), "index.");
        check_index_settings(settings);
        out->add("settings", render_settings(settings));
    }
    if (const Json& mappings = given.get("mappings"); all || !mappings.is_null()) {
        check_untyped_mappings(mappings);
        out->add("mappings", mappings.is_null() ? Json::object() : mappings);
    }
    if (all || !given.get("aliases").is_null())
        out->add("aliases", aliases_to_json(parse_aliases(given.get("aliases"))));
}

void check_template_keys(const Json& object, std::string_view what, std::string_view known) {
    const std::vector<std::string> keys = split_list(known);
    for (const Json::Member& member : object.as_object(what)) {
        if (std::ranges::count(keys, member.key) > 0) continue;
        fail(400, "x_content_parse_exception", "[", what, "] unknown field [", member.key, "]");
    }
}

Json parse_legacy_template(const Json& request, Template* parsed) {
    for (const auto& [key, value] : request.as_object("template")) {
        if (key == "index_patterns" || (key == "template" && value.is_string())) {
            parsed->patterns = value.as_strings(key);
        } else if (key == "order") {
            parsed->priority = value.as_int32(key);
        } else if (key != "version" && key != "settings" && key != "mappings" && key != "aliases") {
            fail(400, "parse_exception", "unknown key [", key, "] in the template ");
        }
    }
    Json out = Json::object({{"order", parsed->priority}});
    if (parsed->version) out.add("version", *parsed->version);
    out.add("index_patterns", list_to_json(parsed->patterns));
    add_index_parts(request, true, &out);
    return out;
}

Json parse_modern_template(const Json& request, Template* parsed) {
    Json out = Json::object();
    if (parsed->kind == TemplateKind::kComponent) {
        check_template_keys(request, "component_template", "template,version,_meta");
        if (request.get("template").is_null()) illegal_argument("Required [template]");
    } else {
        if (request.find("data_stream") != nullptr) unsupported("data streams");
        check_template_keys(request, "index_template", "index_patterns,template,composed_of,priority,version,_meta");
        if (request.get("index_patterns").is_null()) illegal_argument("Required [index_patterns]");
        parsed->patterns = request.get("index_patterns").as_strings("index_patterns");
        out.add("index_patterns", list_to_json(parsed->patterns));
    }
    if (const Json& parts = request.get("template"); !parts.is_null()) {
        check_template_keys(parts, "template", "settings,mappings,aliases");
        add_index_parts(parts, false, &out.add("template", Json::object()));
    }
    if (const Json& components = request.get("composed_of"); !components.is_null()) {
        parsed->composed_of = components.as_strings("composed_of");
        out.add("composed_of", list_to_json(parsed->composed_of));
    }
    if (const Json& priority = request.get("priority"); !priority.is_null()) {
        parsed->priority = priority.as_int64("priority");
        if (parsed->priority < 0) {
            fail(400, "action_request_validation_exception",
                 "Validation Failed: 1: index template priority must be >= 0;");
        }
        out.add("priority", parsed->priority);
    }
    if (parsed->version) out.add("version", *parsed->version);
    if (const Json& meta = request.get("_meta"); !meta.is_null()) {
        meta.as_object("_meta");
        out.add("_meta", meta);
    }
    return out;
}

bool patterns_overlap(std::string_view a, std::string_view b) {
    const size_t a_star = a.find('*');
    const size_t b_star = b.find('*');
    if (a_star == std::string_view::npos) return matches_pattern(b, a);
    if (b_star == std::string_view::npos) return matches_pattern(a, b);
    // Whatever lies between the first and the last star of both fits in the middle of one name.
    const size_t head = std::min(a_star, b_star);
    const size_t tail = std::min(a.size() - a.rfind('*'), b.size() - b.rfind('*')) - 1;
    return a.starts_with(b.substr(0, head)) && a.ends_with(b.substr(b.size() - tail));
}

void check_gives_index(const std::vector<const Template*>& templates) {
    const IndexDefinition index = IndexDefinition::create("index", "", compose_templates(templates, "index", {}));
    for (const Alias& alias : index.aliases) check_alias_name(resolve_date_math(alias.name, 0));
}

void check_composition(const Metadata& metadata, const Template& composable) {
    const std::vector<const Template*> templates = with_components(metadata, composable);
    try {
        check_gives_index(templates);
    } catch (const Error& cause) {
        Error error(400, "illegal_argument_exception",
                    str_cat("composable template [", composable.name, "] template after composition is invalid"));
        Json cause_json = cause.to_json();
        cause_json.erase("root_cause");
        error.with("caused_by", std::move(cause_json));
        throw Error(std::move(error));
    }
}

void check_priority_is_free(const Metadata& metadata, const Template& added) {
    for (const auto& [name, other] : metadata.templates(TemplateKind::kComposable)) {
        if (name == added.name || other->priority != added.priority || !other->overlaps(added.patterns)) continue;
        illegal_argument("index template [", added.name, "] has index patterns [", join_names(added.patterns),
                         "] matching patterns from existing templates [", name, "] with patterns (", name, " => [",
                         join_names(other->patterns), "]) that have the same priority [", added.priority,
                         "], multiple index templates may not match during index creation, please use a different ",
                         "priority");
    }
}

std::vector<const Template*> users_of_component(const Metadata& metadata, const std::string& component) {
    std::vector<const Template*> users;
    for (const auto& entry : metadata.templates(TemplateKind::kComposable)) {
        if (std::ranges::count(entry.second->composed_of, component) > 0) users.push_back(entry.second.get());
    }
    return users;
}

bool is_global_template(const Template* candidate) {
    return std::ranges::count(candidate->patterns, "*") > 0;
}

// Whether legacy templates, in ascending order, make an index hidden. A template for all indices has no say in that.
bool hides_index(const std::vector<const Template*>& templates) {
    for (auto next = templates.rbegin(); next != templates.rend(); ++next) {
        const Json json = (*next)->to_json(true);
        const Json& hidden = json.get("settings").get("index.hidden");
        if (!hidden.is_null()) return hidden.text() == "true" && !is_global_template(*next);
    }
    return false;
}

}  // namespace

Template Template::parse(TemplateKind kind, std::string name, const Json& request) {
    Template parsed;
    parsed.kind = kind;
    parsed.name = std::move(name);
    if (const Json& version = request.get("version"); !version.is_null()) parsed.version = version.as_int64("version");
    const bool is_legacy = kind == TemplateKind::kLegacy;
    parsed.text =
        (is_legacy ? parse_legacy_template(request, &parsed) : parse_modern_template(request, &parsed)).dump();
    if (kind != TemplateKind::kComponent && parsed.patterns.empty()) {
        fail(400, "action_request_validation_exception", "Validation Failed: 1: index patterns are missing;");
    }
    check_template_names(parsed);
    return parsed;
}

std::string Template::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.raw(kTemplateMagic);
    out.varint(kTemplateFormat);
    out.varint(static_cast<uint64_t>(kind));
    out.string(name);
    for (const std::vector<std::string>* list : {&patterns, &composed_of}) {
        out.varint(list->size());
        for (const std::string& item : *list) out.string(item);
    }
    out.signed_varint(priority);
    out.boolean(version.has_value());
    if (version) out.signed_varint(*version);
    out.string(text);
    return bytes;
}

Template Template::decode(std::string_view bytes) {
    ByteReader in(bytes);
    if (in.raw(kTemplateMagic.size()) != kTemplateMagic || in.varint() != kTemplateFormat) {
        corrupt("a template is damaged or has a format of a later release");
    }
    Template decoded;
    const uint64_t kind = in.varint();
    if (kind >= std::size(kTemplateNouns)) corrupt("a template has the unknown kind ", kind);
    decoded.kind = static_cast<TemplateKind>(kind);
    decoded.name = in.string();
    for (std::vector<std::string>* list : {&decoded.patterns, &decoded.composed_of}) {
        for (size_t left = in.count(); left > 0; --left) list->emplace_back(in.string());
    }
    decoded.priority = in.signed_varint();
    if (in.boolean()) decoded.version = in.signed_varint();
    decoded.text = in.string();
    return decoded;
}

Json Template::to_json(bool flat_settings) const {
    Json json = Json::parse(text);
    Json* parts = kind == TemplateKind::kLegacy ? &json : json.find("template");
    Json* settings = parts != nullptr && flat_settings ? parts->find("settings") : nullptr;
    if (settings != nullptr) *settings = render_settings(flatten_settings(*settings), true);
    return json;
}

bool Template::matches(std::string_view index) const {
    return std::ranges::any_of(patterns, [&](const std::string& pattern) { return matches_pattern(pattern, index); });
}

bool Template::overlaps(const std::vector<std::string>& other_patterns) const {
    for (const std::string& pattern : patterns) {
        for (const std::string& other : other_patterns) {
            if (patterns_overlap(pattern, other)) return true;
        }
    }
    return false;
}

void put_template(Metadata* metadata, Template added, bool must_be_new) {
    Metadata::Templates& all = metadata->templates(added.kind);
    const std::string_view noun = kTemplateNouns[static_cast<size_t>(added.kind)];
    const auto old = all.find(added.name);
    if (old != all.end() && must_be_new) illegal_argument(noun, " [", added.name, "] already exists");
    if (old != all.end() && old->second->text == added.text) return;
    if (old == all.end() && all.size() >= kTemplatesMax) {
        illegal_argument("cannot add ", noun, " [", added.name, "]: the limit is ", kTemplatesMax, " templates");
    }
    if (added.kind == TemplateKind::kComposable) {
        check_priority_is_free(*metadata, added);
        check_composition(*metadata, added);
    } else {
        check_gives_index({&added});
    }
    const auto stored = std::make_shared<const Template>(std::move(added));
    all[stored->name] = stored;
    if (stored->kind != TemplateKind::kComponent) return;
    for (const Template* user : users_of_component(*metadata, stored->name)) check_composition(*metadata, *user);
}

void remove_templates(Metadata* metadata, TemplateKind kind, std::string_view patterns) {
    Metadata::Templates& all = metadata->templates(kind);
    for (const std::string& pattern : split_list(patterns)) {
        std::vector<std::string> names;
        for (const auto& entry : all) {
            if (matches_pattern(pattern, entry.first)) names.push_back(entry.first);
        }
        if (names.empty() && pattern != "*") {
            fail(404, "index_template_missing_exception", "index_template [", pattern, "] missing");
        }
        for (const std::string& name : names) {
            all.erase(name);
            if (kind != TemplateKind::kComponent) continue;
            std::vector<std::string> users;
            for (const Template* user : users_of_component(*metadata, name)) users.push_back(user->name);
            if (users.empty()) continue;
            illegal_argument("component templates [", name,
                             "] cannot be removed as they are still in use by index templates [", join_names(users),
                             "]");
        }
    }
}

std::vector<const Template*> with_components(const Metadata& metadata, const Template& composable) {
    const Metadata::Templates& components = metadata.templates(TemplateKind::kComponent);
    std::vector<const Template*> templates;
    std::vector<std::string> missing;
    for (const std::string& name : composable.composed_of) {
        if (const auto found = components.find(name); found != components.end()) {
            templates.push_back(found->second.get());
        } else {
            missing.push_back(name);
        }
    }
    if (!missing.empty()) {
        refuse_template(composable.name,
                        str_cat("index template [", composable.name, "] specifies component templates [",
                                join_names(missing), "] that do not exist"));
    }
    templates.push_back(&composable);
    return templates;
}

std::vector<const Template*> templates_for(const Metadata& metadata, std::string_view index,
                                           std::optional<bool> is_hidden) {
    for (const TemplateKind kind : {TemplateKind::kComposable, TemplateKind::kLegacy}) {
        std::vector<const Template*> matching;
        for (const auto& entry : metadata.templates(kind)) {
            if (entry.second->matches(index) && !(is_hidden == true && is_global_template(entry.second.get())))
                matching.push_back(entry.second.get());
        }
        std::ranges::stable_sort(matching, {}, &Template::priority);
        if (kind == TemplateKind::kLegacy) {
            if (!is_hidden && hides_index(matching)) std::erase_if(matching, is_global_template);
            return matching;
        }
        if (!matching.empty()) return with_components(metadata, *matching.back());
    }
    return {};
}

Json compose_templates(const std::vector<const Template*>& templates, std::string_view index, const Json& request) {
    FlatSettings settings;
    std::vector<Json> all_mappings;
    FlatSettings aliases;  // By name.
    const auto overlay = [&](const Json& parts, bool is_template) {
        apply_settings(flatten_settings(parts.get("settings"), "index."), &settings);
        all_mappings.push_back(parts.get("mappings"));
        for (Alias& alias : parse_aliases(parts.get("aliases"))) {
            constexpr std::string_view kPlaceholder = "{index}";
            size_t at = 0;
            while (is_template && (at = alias.name.find(kPlaceholder, at)) != std::string::npos) {
                alias.name.replace(at, kPlaceholder.size(), index);
                at += index.size();
            }
            aliases.insert_or_assign(alias.name, alias.to_json());
        }
    };
    for (const Template* next : templates) {
        const Json json = next->to_json();
        overlay(next->kind == TemplateKind::kLegacy ? json : json.get("template"), true);
    }
    overlay(request, false);
    Json mappings;
    if (!templates.empty() && templates[0]->kind == TemplateKind::kLegacy) {
        for (auto next = all_mappings.rbegin(); next != all_mappings.rend(); ++next)
            mappings = with_default_mappings(mappings, *next);
    } else {
        for (const Json& next : all_mappings) mappings = overlay_mappings(mappings, next);
    }
    Json composed = Json::object();
    composed.add("settings", render_settings(settings, true));
    composed.add("mappings", std::move(mappings));
    composed.add("aliases", render_settings(aliases, true));
    return composed;
}

}  // namespace sandstore::search
