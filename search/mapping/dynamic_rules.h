// Dynamic mapping: decides the definition of a field that a document has and the mapping lacks.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/analysis/java_regex.h"
#include "search/base/json.h"
#include "search/time/date_format.h"

namespace sandstore::search {

// Immutable.
class DynamicRules {
 public:
    struct Kind {
        std::string_view name;                    // As `match_mapping_type` has it.
        const DateFormat* date_format = nullptr;  // The one that recognized a date.
    };

    DynamicRules() = default;
    DynamicRules(const Json& mapping, AnalysisVersion version);  // `mapping` is in canonical form.

    Kind kind_of(const Json& value) const;  // Of an object or a scalar.
    // The mapping of the first dynamic template that applies, with its placeholders filled in, or null.
    Json from_template(const std::string& path, const Kind& kind) const;
    static Json default_definition(const Kind& kind);

 private:
    struct Pattern {
        bool is_of_path = false;
        bool must_match = true;
        std::string text;
        std::optional<JavaRegex> regex;
    };
    struct Template {
        std::string kind;  // Empty: any.
        std::vector<Pattern> patterns;
        Json mapping;
    };

    std::vector<Template> templates_;
    std::vector<DateFormat> date_formats_;
    bool detects_numbers_ = false;
};

}  // namespace sandstore::search
