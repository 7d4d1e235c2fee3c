#include "actors/placement/repair_bookmark.h"

#include <tuple>
#include <utility>

namespace sandstore {

void RepairBookmark::set_recorded(const Position& recorded) {
    if (!next_record()) position_ = recorded;
    recorded_ = recorded;
}

std::optional<RepairBookmark::Position> RepairBookmark::next_record() const {
    if (position_.SerializeAsString() == recorded_.SerializeAsString()) return std::nullopt;
    return position_;
}

void RepairBookmark::begin_attempt(uint64_t now_us) {
    attempt_began_us_ = now_us;
    may_resume_ = true;
}

std::optional<RepairBookmark::Position> RepairBookmark::resume(uint64_t nodes) {
    if (!std::exchange(may_resume_, false) || !position_.stalled() || position_.nodes() != nodes) return std::nullopt;
    return position_;
}

void RepairBookmark::advance(Position reached, bool is_last_page, uint64_t now_us) {
    if (is_last_page) {  // The next round is for the chunks that this one has left.
        if (reached.least_left() == 0) return position_.Clear();
        reached.set_intact_max(reached.least_left());
        reached.clear_after();
        reached.clear_least_left();
    }
    const auto order = [](const Position& at) {
        return std::tuple(at.intact_max(), at.after().term(), at.after().number());
    };
    const bool is_same_repair = reached.nodes() == position_.nodes();
    const bool is_long = now_us - attempt_began_us_ >= kAttemptMinUs;
    if (is_same_repair ? order(reached) > order(position_) : is_long) {
        position_ = std::move(reached);
    } else if (is_long) {
        position_.set_stalled(true);
    }
}

}  // namespace sandstore
