// The content of a snapshot, given to the code that makes a state of it. An input is such a content without the hash at
// its end: nobody guesses that, and another node that means harm reckons it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "actors/state/sessioned_state.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {

inline pb::StartStateMachine restored_settings() {
    pb::StartStateMachine settings;
    settings.set_session_timeout_us(60'000'000);
    settings.set_sessions_max(4);
    settings.set_chunk_commit_window_us(3'600'000'000);
    return settings;
}

inline std::string with_hash(std::string_view content, uint64_t hash) {
    StateEncoder end;
    end.number(hash);
    return str_cat(content, end.take());
}

// The state, or nothing where it is refused.
template <typename State>
std::unique_ptr<State> restore(std::string_view content, uint64_t hash, uint64_t* hash_wanted) {
    State empty;
    empty.configure(restored_settings());
    const std::unique_ptr<StateRestorer> restorer = empty.restorer(restored_settings());
    StateDecoder header(content);  // Its kind, the version, and the index.
    header.byte();
    header.number();
    const uint64_t index = header.number();
    const bool whole = restorer->read(with_hash(content, hash)) && restorer->finish(index);
    SANDSTORE_CHECK(whole == restorer->problem().empty(), "problem=", restorer->problem());
    const bool only_the_hash = restorer->problem() == "State hash mismatch";
    std::unique_ptr<ReplicatedState> state = restorer->take();
    *hash_wanted = only_the_hash ? state->hash() : hash;
    if (!whole) return nullptr;
    return std::unique_ptr<State>(dynamic_cast<State*>(state.release()));
}

// What was accepted is a state like any other: it can be written down again, and goes on.
template <typename State, typename Check>
void try_state(std::string_view content, Check check) {
    uint64_t hash = 0;
    restore<State>(content, 0, &hash);
    const std::unique_ptr<State> state = restore<State>(content, hash, &hash);
    if (state == nullptr) return;
    SANDSTORE_CHECK(state->walk_hash() == state->hash(), "index=", state->applied_index());
    check(*state);
    const std::unique_ptr<StateWriter> writer = state->freeze();
    std::string written;
    while (!writer->done()) written += writer->next_piece();
    const std::string_view end = std::string_view(written).substr(0, written.size() - with_hash("", hash).size());
    SANDSTORE_CHECK(restore<State>(end, hash, &hash) != nullptr, "what was written of it is refused");
    if (state->applied_index() == UINT64_MAX) return;
    pb::Command command;
    command.set_time_us(state->clock_us() + 1'000'000'000'000);  // Days later: what has an end ends.
    command.set_housekeeping(true);
    for (int i = 0; i < 3 && state->applied_index() < UINT64_MAX; i++) {
        state->apply(state->applied_index() + 1, command.SerializeAsString());
    }
    check(*state);
    SANDSTORE_CHECK(state->walk_hash() == state->hash(), "index=", state->applied_index());
}

}  // namespace sandstore
