#include "search/query/phrase_frequency.h"

#include <algorithm>

namespace sandstore::search::queries {
namespace {

float exact_phrase_frequency(std::span<PhraseCursor> cursors, bool stops_at_first) {
    float frequency = 0;
    for (PhraseCursor& lead = cursors[0]; lead.index < lead.positions.size(); ++lead.index) {
        const int64_t start = lead.start();
        bool is_match = true;
        for (size_t i = 1; i < cursors.size() && is_match; ++i) {
            PhraseCursor& cursor = cursors[i];
            while (cursor.start() < start) {
                if (++cursor.index == cursor.positions.size()) return frequency;
            }
            is_match = cursor.start() == start;
        }
        if (is_match && stops_at_first) return 1;
        frequency += is_match ? 1 : 0;
    }
    return frequency;
}

// The distance of an occurrence is the spread of its cursors' starts. The walk takes the cursor with the lowest start
// and moves it until it passes the next lowest, and the shortest spread on the way is one occurrence. Like Lucene's, it
// is greedy, and so does not count every combination.
class SloppyWalk {
 public:
    SloppyWalk(std::span<PhraseCursor> cursors, Budget* budget) : cursors_(cursors), budget_(budget) {}

    float frequency(uint32_t slop, bool stops_at_first) {
        for (size_t i = 0; i < cursors_.size(); ++i) {
            while (collision(&cursors_[i], cursors_.first(i)) != nullptr) {
                if (!step(&cursors_[i])) return 0;
            }
            end_ = std::max(end_, cursors_[i].start());
        }
        float frequency = 0;
        for (bool has_more = true; has_more;) {
            PhraseCursor* lowest = lowest_except(nullptr);
            const int64_t next = lowest_except(lowest)->start();
            int64_t distance = end_ - lowest->start();
            while ((has_more = advance(lowest)) && lowest->start() <= next) {
                distance = std::min(distance, end_ - lowest->start());
            }
            if (distance > slop) continue;
            if (stops_at_first) return 1;
            frequency += 1 / (1 + static_cast<float>(distance));
        }
        return frequency;
    }

 private:
    PhraseCursor* lowest_except(const PhraseCursor* excluded) const {
        PhraseCursor* lowest = nullptr;
        for (PhraseCursor& cursor : cursors_) {
            if (&cursor != excluded && (lowest == nullptr || cursor.start() < lowest->start())) lowest = &cursor;
        }
        return lowest;
    }

    // One word of the document cannot fill two places of the phrase.
    static PhraseCursor* collision(const PhraseCursor* cursor, std::span<PhraseCursor> others) {
        if (cursor->group == 0) return nullptr;
        for (PhraseCursor& other : others) {
            const bool is_same_word = other.positions[other.index] == cursor->positions[cursor->index];
            if (&other != cursor && other.group == cursor->group && is_same_word) return &other;
        }
        return nullptr;
    }

    bool step(PhraseCursor* cursor) {
        budget_->work(cursors_.size());
        if (++cursor->index == cursor->positions.size()) return false;
        end_ = std::max(end_, cursor->start());
        return true;
    }

    bool advance(PhraseCursor* cursor) {
        while (step(cursor)) {
            PhraseCursor* other = collision(cursor, cursors_);
            if (other == nullptr) return true;
            if (other->offset > cursor->offset) cursor = other;  // The one that is later in the phrase gives way.
        }
        return false;
    }

    std::span<PhraseCursor> cursors_;
    Budget* budget_;
    int64_t end_ = INT64_MIN;  // The highest start.
};

}  // namespace

float phrase_frequency(std::span<PhraseCursor> cursors, uint32_t slop, bool stops_at_first, Budget* budget) {
    if (slop == 0) return exact_phrase_frequency(cursors, stops_at_first);
    return SloppyWalk(cursors, budget).frequency(slop, stops_at_first);
}

}  // namespace sandstore::search::queries
