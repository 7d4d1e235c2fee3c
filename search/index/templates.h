// Legacy, composable and component templates, and the rules by which they shape a new index.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/index/metadata.h"

namespace sandstore::search {

// Immutable once it is in a Metadata. Only what is needed to choose templates is kept in parsed form.
struct Template {
    // Checks the name and the form of `request`, the body of a PUT. Throws 400.
    static Template parse(TemplateKind kind, std::string name, const Json& request);
    std::string encode() const;
    static Template decode(std::string_view bytes);  // Throws corrupt().

    Json to_json(bool flat_settings = false) const;  // As a GET shows it.
    bool matches(std::string_view index) const;
    bool overlaps(const std::vector<std::string>& other_patterns) const;  // Some name matches both.

    TemplateKind kind = TemplateKind::kLegacy;
    std::string name;
    std::vector<std::string> patterns;
    std::vector<std::string> composed_of;
    int64_t priority = 0;  // Of a legacy template, its `order`.
    std::optional<int64_t> version;
    std::string text;  // to_json() as compact JSON.
};

// Adds or replaces a template, after checking that it, and every template composed of it, gives a valid index. With
// `must_be_new`, an existing one is an error. Throws 400.
void put_template(Metadata* metadata, Template added, bool must_be_new);
// Removes those that match a comma-separated list of patterns. Throws 404 for a pattern other than "*" without a match,
// and 400 for a component template in use.
void remove_templates(Metadata* metadata, TemplateKind kind, std::string_view patterns);

// The templates for a new index, the weakest first: the matching composable template of the highest priority after its
// components or, if there is none, all matching legacy templates. Templates for "*" do not apply to a hidden index.
// `is_hidden` is the request's setting. Without one, a legacy template's setting counts.
std::vector<const Template*> templates_for(const Metadata& metadata, std::string_view index,
                                           std::optional<bool> is_hidden);
std::vector<const Template*> with_components(const Metadata& metadata, const Template& composable);

// Merges `templates` and then `request` into one object of "settings" (with dotted names), "mappings" and "aliases".
// "{index}" in the name of a template's alias becomes `index`.
Json compose_templates(const std::vector<const Template*>& templates, std::string_view index, const Json& request);

}  // namespace sandstore::search
