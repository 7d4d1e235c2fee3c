#include "apps/cluster/index_labels.h"

#include <algorithm>
#include <chrono>

#include "apps/common/client_flags.h"
#include "apps/common/search_tools.h"
#include "services/status/index_names.h"

namespace sandstore {
namespace {

constexpr uint64_t kIndexNamesTimeoutUs = 2'000'000;
constexpr std::chrono::seconds kIndexNamesRetry(30);

}  // namespace

std::string with_index_names(std::string text) {
    static IndexNames names;
    static std::chrono::steady_clock::time_point next_read;
    std::string named = text;
    if (name_indices(names, &named)) return named;
    if (search_tools() == nullptr || std::chrono::steady_clock::now() < next_read) return named;
    ClientOptions options = client_options_from_flags();
    options.timeout_us = std::min(options.timeout_us, kIndexNamesTimeoutUs);
    names.merge(search_tools()->read_index_names(options));
    next_read = std::chrono::steady_clock::now() + kIndexNamesRetry;
    name_indices(names, &text);
    return text;
}

void add_index_names(pb::ClusterStatus* status) {
    for (std::string* text : texts_with_indices(status)) *text = with_index_names(*text);
}

}  // namespace sandstore
