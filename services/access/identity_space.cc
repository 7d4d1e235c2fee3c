#include "services/access/identity_space.h"

#include <algorithm>

#include "runtime/text.h"
#include "services/access/people.h"

namespace sandstore {
namespace {

constexpr size_t kSpaceWarningPercent = 60;

}  // namespace

IdentitySpace::IdentitySpace(const Directory& directory) {
    for (const auto& [path, record] : directory.retired()) lasting_bytes += path.size() + record.text.size();
    for (const auto& entry : directory.records()) {
        const size_t bytes = entry.first.size() + entry.second.text.size();
        const bool is_of_person = is_person(entry.second.fields);
        if (is_of_person && is_dispensable(directory, entry)) {
            expiring_bytes += bytes;
            continue;
        }
        lasting_bytes += bytes;
        if (is_of_person)
            lasting_bytes_by_provider[std::string(provider_in_name(entry.first.substr(entry.first.find('/') + 1)))] +=
                bytes;
    }
}

std::string IdentitySpace::largest_provider() const {
    const auto largest =
        std::ranges::max_element(lasting_bytes_by_provider, {}, [](const auto& one) { return one.second; });
    return largest == lasting_bytes_by_provider.end() ? "" : largest->first;
}

std::string IdentitySpace::warning() const {
    const size_t percent = 100 * lasting_bytes / kBytesWithPeopleMax;
    if (percent < kSpaceWarningPercent) return "";
    std::string text =
        str_cat("users, keys and policies take ", percent, " % of the 1.5 MiB at which first sign-ons are refused");
    if (const std::string provider = largest_provider(); !provider.empty())
        str_append(&text, "; the users of the provider ", provider, " take ",
                   100 * lasting_bytes_by_provider.at(provider) / kBytesWithPeopleMax, " %");
    return text;
}

std::string_view provider_in_name(std::string_view name) {
    return name.substr(0, name.rfind('-', name.find(':')));
}

bool is_dispensable(const Directory& directory, const Directory::Records::value_type& user) {
    const std::string_view name = std::string_view(user.first).substr(user.first.find('/') + 1);
    return is_expiring(user.second.fields) && directory.find("limits", str_cat("user:", name)) == nullptr;
}

}  // namespace sandstore
