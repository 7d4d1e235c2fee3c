// The client sessions in a snapshot (state_format.h): a record for each, and behind it one for each result that it
// keeps. The same in every kind of state, but for the numbers of the records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "actors/state/sessions.h"
#include "actors/state/state_format.h"

namespace sandstore {

class SessionWriter {
 public:
    void begin(const Sessions& sessions) {  // They must outlive it, and stay as they are.
        session_ = sessions.table().begin();
        result_ = sessions.results().begin();
    }

    // The next record. False: there is none left.
    template <typename Kind>
    bool write(Kind session, Kind result, StateEncoder* out) {
        if (results_left_ > 0) {
            --results_left_;
            out->kind(result);
            out->number(result_.key().sequence);
            out->text(result_.value());
            rehashed_ += Sessions::hash_of_result(result_.key(), result_.value());
            result_.next();
            return true;
        }
        if (!session_.valid()) return false;
        out->kind(session);
        out->number(session_.key());
        out->number(session_.value().last_active_us);
        out->number(session_.value().forgotten_below);
        out->number(session_.value().results);
        results_left_ = session_.value().results;
        rehashed_ += Sessions::hash_of(session_.key(), session_.value());
        session_.next();
        return true;
    }

    uint64_t rehashed() const { return rehashed_; }  // At the end it equals Sessions::hash(), unless memory is corrupt.

 private:
    uint64_t rehashed_ = 0;
    Sessions::Table::Bookmark session_;
    Sessions::Results::Bookmark result_;
    uint64_t results_left_ = 0;  // Of the session written last.
};

class SessionReader {
 public:
    static constexpr size_t kResultBytesMax = size_t{4} << 20;

    bool expects_result() const { return results_left_ > 0; }
    // Into the sessions. What is wrong with the record, or nothing. A session's number is that of the entry that opened
    // it.
    std::string_view read_session(StateDecoder& in, uint64_t applied_index, uint64_t clock_us, Sessions* sessions);
    std::string_view read_result(StateDecoder& in, Sessions* sessions);

 private:
    uint64_t session_ = 0;
    uint64_t results_left_ = 0;
    uint64_t last_sequence_ = 0;
};

}  // namespace sandstore
