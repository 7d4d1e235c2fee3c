#include "actors/frontend/service_shares.h"

#include <algorithm>
#include <numeric>

#include "actors/root/service_tables.h"
#include "actors/table/search_tables.h"

namespace sandstore {
namespace {

constexpr uint64_t kHeadroomShareOfLimit = 32;
// A restart grants the headroom again, so it ends this far beyond the limit.
constexpr uint64_t kOverdraftShareOfLimit = 12;
constexpr uint64_t kFileStatePerObjectState = 8;  // At most: the content of a large object is a file.
constexpr uint64_t kSearchShareOfReserve = 4;

}  // namespace

StateOwner owner_of_table(std::string_view table) {
    if (table == keyspace::kTable) return StateOwner::kEtcd;
    if (is_search_table(table)) return StateOwner::kSearch;
    return is_service_table(table) ? StateOwner::kS3 : StateOwner::kTables;
}

void ServiceShares::note_size(StateOwner owner, uint64_t before_bytes, uint64_t now_bytes) {
    bytes_[static_cast<size_t>(owner)] += now_bytes - before_bytes;
    if (owner == StateOwner::kSearch && search_disk_bytes_ && now_bytes > before_bytes)
        *search_disk_bytes_ -= std::min(*search_disk_bytes_, now_bytes - before_bytes);
}

StateOwner ServiceShares::largest() const {
    const auto owner = static_cast<StateOwner>(std::ranges::max_element(bytes_) - bytes_.begin());
    const bool may_be_objects = state_bytes(StateOwner::kS3) * kFileStatePerObjectState >= state_bytes(owner);
    return owner == StateOwner::kFiles && may_be_objects ? StateOwner::kS3 : owner;
}

void ServiceShares::note_memory(bool is_full, uint64_t limit_bytes) {
    if (!is_full || limit_bytes != limit_bytes_) bytes_max_.reset();
    limit_bytes_ = limit_bytes;
    if (!is_full || bytes_max_) return;
    bytes_max_ = bytes_;
    for (uint64_t& bytes : *bytes_max_) bytes += limit_bytes / kHeadroomShareOfLimit;
    (*bytes_max_)[static_cast<size_t>(largest())] = 0;
}

void ServiceShares::note_disk(uint64_t free_bytes, uint64_t reserve_bytes) {
    if (free_bytes >= 2 * reserve_bytes) return search_disk_bytes_.reset();
    if (!search_disk_bytes_) search_disk_bytes_ = reserve_bytes / kSearchShareOfReserve;
}

bool ServiceShares::is_out_of_memory(StateOwner owner) const {
    if (!bytes_max_) return false;
    const uint64_t total = std::accumulate(bytes_.begin(), bytes_.end(), uint64_t{0});
    return state_bytes(owner) >= (*bytes_max_)[static_cast<size_t>(owner)] ||
           total >= limit_bytes_ + limit_bytes_ / kOverdraftShareOfLimit;
}

}  // namespace sandstore
