// How many more drives and hosts may fail before some data is unavailable (pb::FailureMargin). No I/O.
//
// A "piece" is a replica, a fragment or a vote. A node without a host label is a host of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/common.pb.h"

namespace sandstore {

inline std::string_view host_or_node(std::string_view host, std::string_view node) {
    return host.empty() ? node : host;
}

// `domains` has the node or the host of each working piece. Returns how many of those domains, whichever they are, may
// fail with `needed` pieces left. Returns -1 if fewer than `needed` work now.
int32_t spare_domains(std::vector<std::string_view> domains, size_t needed);

// Lowers `margin` to these numbers where they are smaller. `name` is called only then, and names the data.
void lower_margin(int32_t drives, int32_t hosts, const std::function<std::string()>& name, pb::FailureMargin* margin);
void lower_margin(const pb::FailureMargin& other, pb::FailureMargin* margin);

}  // namespace sandstore
