#include "actors/state/session_records.h"

#include <string>

namespace sandstore {

std::string_view SessionReader::read_session(StateDecoder& in, uint64_t applied_index, uint64_t clock_us,
                                             Sessions* sessions) {
    const uint64_t id = in.number();
    const uint64_t last_active_us = in.number();
    const uint64_t forgotten_below = in.number();
    const uint64_t results = in.number();
    if (in.damaged()) return "A record is truncated";
    if (id <= session_ || id > applied_index) return "Sessions are out of order";
    if (last_active_us > clock_us || forgotten_below == 0) return "A session has invalid timestamps";
    if (results > kSessionResultsMax || sessions->size() >= sessions->sessions_max()) {
        return "There are too many sessions or results";
    }
    session_ = id;
    results_left_ = results;
    last_sequence_ = forgotten_below - 1;
    sessions->restore(id, last_active_us, forgotten_below);
    return {};
}

std::string_view SessionReader::read_result(StateDecoder& in, Sessions* sessions) {
    const uint64_t sequence = in.number();
    const std::string_view result = in.text(kResultBytesMax);
    if (in.damaged()) return "A record is truncated";
    if (sequence <= last_sequence_) return "Results are out of order";
    sessions->restore_result(session_, sequence, std::string(result));
    last_sequence_ = sequence;
    --results_left_;
    return {};
}

}  // namespace sandstore
