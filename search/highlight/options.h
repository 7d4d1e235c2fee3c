// The `highlight` part of a search request.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

// Sizes are in UTF-16 units.
struct HighlightOptions {
    std::string pattern;  // The field's name, in which `*` is special.
    std::string pre_tag = "<em>";
    std::string post_tag = "</em>";
    int64_t fragment_size = 100;  // 0: whole sentences.
    int64_t fragment_count = 5;   // 0: whole values.
    int64_t no_match_size = 0;
    int64_t analyzed_size = 0;  // max_analyzer_offset. 0: all.
    bool orders_by_score = false;
    bool escapes_html = false;
    bool requires_field_match = true;
    bool breaks_at_words = false;
    bool uses_excerpts = false;   // Our own `options.excerpts`: of a long value, only likely parts are analyzed.
    const Json* query = nullptr;  // Points into the request.
    std::vector<std::string> matched_fields;
};

// One entry for each of the request's fields, with the request's own options as defaults. Throws 400.
std::vector<HighlightOptions> parse_highlight_options(const Json& request);

}  // namespace sandstore::search
