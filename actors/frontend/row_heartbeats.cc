#include "actors/frontend/row_heartbeats.h"

#include <utility>

namespace sandstore {

const RowHeartbeats::Heartbeat* RowHeartbeats::find(const pb::TableRow& row) const {
    const auto found = latest_.find(row.key());
    return found != latest_.end() && found->second.version == row.version() ? &found->second : nullptr;
}

// Stamps are only compared for equality, and within seconds, so they may wrap around.
uint64_t RowHeartbeats::stamp_of(const Heartbeat* heartbeat) const {
    constexpr int kNumberBits = 40;
    return (term_ << kNumberBits) + 1 + (heartbeat != nullptr ? heartbeat->number : 0);
}

bool RowHeartbeats::accept(const pb::TableRow& sent, const pb::TableRow& row, uint64_t now_us) {
    if (sent.version() != row.version() || sent.value().size() > kValueBytesMax) return false;
    if (sent.heartbeat() != 0 && sent.heartbeat() != stamp_of(find(row))) return false;
    if (!latest_.contains(row.key())) {
        std::erase_if(latest_, [now_us](const auto& one) { return one.second.received_us + kKeptUs <= now_us; });
        if (latest_.size() >= kRowsMax) return false;
    }
    Heartbeat& latest = latest_[row.key()];
    if (latest.version > row.version()) return false;  // A later read has overtaken this one.
    latest = {row.version(), ++accepted_, now_us, sent.value()};
    return true;
}

void RowHeartbeats::answer(const pb::ReadRows& query, uint64_t term, uint64_t now_us, pb::RowsRead* result) {
    if (std::exchange(term_, term) != term) latest_.clear();
    if (query.has_heartbeat() && !result->rows().empty())
        result->set_heartbeat_accepted(accept(query.heartbeat(), result->rows(0), now_us));
    for (pb::TableRow& row : *result->mutable_rows()) {
        const Heartbeat* heartbeat = find(row);
        row.set_heartbeat(stamp_of(heartbeat));
        if (heartbeat != nullptr && !query.keys_only()) row.set_value(heartbeat->value);
    }
}

}  // namespace sandstore
