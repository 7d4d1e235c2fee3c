// Statistics under which a document's score depends on no other document: all terms are equally rare.
#pragma once

#include <string>
#include <string_view>

#include "search/query/query.h"

namespace sandstore::search {

// Keys of Statistics::counts that stand for all fields, and all terms, that it does not list. No field has this name.
inline constexpr std::string_view kAnyFieldKey;
inline constexpr std::string_view kAnyTermKey("\0", 1);

inline Statistics fixed_statistics() {
    constexpr uint64_t kDocuments = 1000;
    constexpr uint64_t kTermsPerField = 300;
    return {
        {{std::string(kAnyFieldKey), {kDocuments, kDocuments * kTermsPerField}}, {std::string(kAnyTermKey), {1, 0}}}};
}

}  // namespace sandstore::search
