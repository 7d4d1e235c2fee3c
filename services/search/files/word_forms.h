// The inflected forms of a word. They are derived from the query, so every index finds them, and keeps exact terms.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

// Returns the singular and plural, and the forms in -ed and -ing, by the regular rules of English. Long words also get
// the plural in -en of German and Dutch. Some results are no words. It is empty unless `word` has only letters.
std::vector<std::string> other_forms_of(std::string_view word);

}  // namespace sandstore::search
