// General categories, case mappings and composition as in Unicode 15.0, also with a utf8proc that knows a later
// version. Stored terms depend on them, so use these functions instead of the library's.
#pragma once

#include <utf8proc.h>

#include <span>
#include <string>
#include <string_view>

namespace sandstore::search {

// The code points from `first` to the start of the next run have this utf8proc_category_t.
struct CategoryRun {
    uint32_t first : 24;
    uint32_t category : 8;
};
std::span<const CategoryRun> category_runs();  // Sorted. Generated from data/general_categories.txt.

utf8proc_category_t category_of(char32_t character);
std::string_view category_name(utf8proc_category_t category);  // Such as "Lu".

// The simple case mappings.
char32_t simple_lower_case(char32_t character);
char32_t simple_upper_case(char32_t character);

// Appends `text` in Normalization Form C. Returns false if it is not valid UTF-8.
bool append_composed(std::string_view text, std::string* out);

}  // namespace sandstore::search
