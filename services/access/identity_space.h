// How the identities' bounded space (actors/root/identity_table.h) is used, and how much of it people may take.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "actors/root/identity_table.h"
#include "services/access/directory.h"

namespace sandstore {

// First sign-ons end here, so that a quarter is left for administrators.
inline constexpr size_t kBytesWithPeopleMax = IdentityTable::kBytesMax / 4 * 3;

struct IdentitySpace {
    explicit IdentitySpace(const Directory& directory);

    std::string largest_provider() const;  // By `lasting_bytes_by_provider`. Empty: there is none.
    // Returns what health is to report, or an empty string while there is enough space.
    std::string warning() const;

    size_t lasting_bytes = 0;                                 // Of all records that do not expire.
    size_t expiring_bytes = 0;                                // Of the others, which make room when it is needed.
    std::map<std::string, size_t> lasting_bytes_by_provider;  // Of people. A provider may have been removed.
};

// Returns the provider with whose name the name of a person begins.
std::string_view provider_in_name(std::string_view name);

// Whether the person's record may be removed without a word: it expires, and no rate limit names it.
bool is_dispensable(const Directory& directory, const Directory::Records::value_type& user);

}  // namespace sandstore
