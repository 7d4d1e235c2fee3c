#include "runtime/failure_margin.h"

#include <algorithm>

namespace sandstore {

int32_t spare_domains(std::vector<std::string_view> domains, size_t needed) {
    if (domains.size() < needed) return -1;
    std::ranges::sort(domains);
    std::vector<size_t> sizes;
    for (size_t i = 0; i < domains.size(); ++i) {
        if (i == 0 || domains[i] != domains[i - 1]) sizes.push_back(0);
        ++sizes.back();
    }
    std::ranges::sort(sizes, std::greater<>());
    size_t left = domains.size();
    int32_t spare = 0;
    for (const size_t size : sizes) {
        left -= size;
        if (left < needed) break;
        ++spare;
    }
    return spare;
}

void lower_margin(int32_t drives, int32_t hosts, const std::function<std::string()>& name, pb::FailureMargin* margin) {
    if (!margin->has_drives() || drives < margin->drives()) {
        margin->set_drives(drives);
        margin->set_weakest_by_drives(name());
    }
    if (!margin->has_hosts() || hosts < margin->hosts()) {
        margin->set_hosts(hosts);
        margin->set_weakest_by_hosts(name());
    }
}

void lower_margin(const pb::FailureMargin& other, pb::FailureMargin* margin) {
    if (other.has_drives() && (!margin->has_drives() || other.drives() < margin->drives())) {
        margin->set_drives(other.drives());
        margin->set_weakest_by_drives(other.weakest_by_drives());
    }
    if (other.has_hosts() && (!margin->has_hosts() || other.hosts() < margin->hosts())) {
        margin->set_hosts(other.hosts());
        margin->set_weakest_by_hosts(other.weakest_by_hosts());
    }
}

}  // namespace sandstore
