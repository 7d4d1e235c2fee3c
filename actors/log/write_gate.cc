#include "actors/log/write_gate.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/check.h"

namespace sandstore {

bool WriteGate::has_room_for(const Message& message) const {
    if (bytes_ < kWindowBytes || message.payload.empty()) return true;
    const auto own = group_bytes_.find(message->from_instance());
    return (own == group_bytes_.end() ? 0 : own->second) + message.payload.size() <= kLightGroupBytes;
}

bool WriteGate::must_wait(const Message& message) const {
    return held_.contains(message->from_instance()) || !has_room_for(message);
}

void WriteGate::hold(Message message) {
    const uint32_t group = message->from_instance();
    held_[group].push_back(std::move(message));
}

std::optional<Message> WriteGate::release(bool is_forced) {
    auto turn = held_.upper_bound(last_released_);
    for (size_t tried = 0; tried < held_.size(); ++tried, ++turn) {
        if (turn == held_.end()) turn = held_.begin();
        if (!is_forced && !has_room_for(turn->second.front())) continue;
        if (bytes_ < kWindowBytes) last_released_ = turn->first;  // What passes a closed window uses no turn.
        Message message = std::move(turn->second.front());
        turn->second.pop_front();
        if (turn->second.empty()) held_.erase(turn);
        return message;
    }
    return std::nullopt;
}

void WriteGate::note_written(uint32_t group, uint64_t bytes) {
    if (bytes == 0) return;
    group_bytes_[group] += bytes;
    bytes_ += bytes;
}

void WriteGate::note_durable(uint32_t group, uint64_t bytes) {
    if (bytes == 0) return;
    const auto own = group_bytes_.find(group);
    SANDSTORE_CHECK(own != group_bytes_.end() && own->second >= bytes, "group=", group, " bytes=", bytes);
    own->second -= bytes;
    bytes_ -= bytes;
    if (own->second == 0) group_bytes_.erase(own);
}

}  // namespace sandstore
