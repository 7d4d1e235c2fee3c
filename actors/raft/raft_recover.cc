// RaftCore: going on without a majority, because an operator says that it is lost for good (sandstore cluster recover).
//
// The node appends, by nobody's vote but its operator's, a configuration in which it votes alone, and leads by itself
// from then on: whatever its log holds becomes committed. That can lose what only the others held, and it may commit
// what was never acknowledged. What it must not do is mix with them: a new founding parts the two (connections between
// foundings are refused), and the terms from here on are none that the lost majority can have reached, so that nothing
// that is named after a term, such as a chunk, can come to mean two things.
#include <charconv>

#include "actors/raft/raft_core.h"
#include "actors/raft/removals.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/node_pools.h"
#include "runtime/planted.h"
#include "runtime/rotation_record.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// The founding of a table's group ends with the first group's entry by which it was recovered. 0: it is another one.
uint64_t entry_in(const std::string& founding) {
    constexpr std::string_view kBefore = "-recovered-";
    const size_t at = founding.rfind(kBefore);
    uint64_t entry = 0;
    if (at == std::string::npos) return 0;
    std::from_chars(founding.data() + at + kBefore.size(), founding.data() + founding.size(), entry);
    return entry;
}

// Two nodes that are recovered from one cluster go apart, too, whichever of them is kept afterwards: as far as their
// foundings say. Of a table's group each life is above all before.
uint64_t terms_apart(const std::string& founding) {
    if (planted("recovered-in-the-next-term")) return 1;
    const uint64_t entry = entry_in(founding);
    return kTermsOfALife * (1 + (entry != 0 ? entry : crc32c(founding) % kTermsOfALife));
}

uint64_t first_term(const std::string& founding, uint64_t before) {
    const uint64_t apart = terms_apart(founding);
    return entry_in(founding) != 0 && apart > before ? apart : before + apart;
}

}  // namespace

// Of a group that was recovered, replicas of before may be heard for a while, and hear those that have the group now:
// until their nodes know of it. Nothing else parts the two, since only the first group's connections have a founding.
// No elections bring the terms of one life as far as those of the next; and who comes new to a life has yet to reach
// its terms, but knows how far they are at least.
bool RaftCore::is_of_another_life(uint64_t term) const {
    if (planted("lives-mixed")) return false;
    const bool is_before = !options_.recover_founding.empty() && term < terms_apart(options_.recover_founding);
    const bool is_after = !configuration().empty() && term > term_ + kTermsOfALife / 2;
    return is_before || is_after;
}

uint64_t RaftCore::term_of(const Message& message) {
    switch (message->body_case()) {
        case pb::Envelope::kRequestVote:
            return message->request_vote().term();
        case pb::Envelope::kVoteReply:
            return message->vote_reply().term();
        case pb::Envelope::kAppendEntries:
            return message->append_entries().term();
        case pb::Envelope::kAppendReply:
            return message->append_reply().term();
        case pb::Envelope::kHeartbeat:
            return message->heartbeat().term();
        case pb::Envelope::kHeartbeatReply:
            return message->heartbeat_reply().term();
        case pb::Envelope::kTimeoutNow:
            return message->timeout_now().term();
        default:
            SANDSTORE_CHECK(false, "not a Raft message: ", body_name(message.envelope()));
            return 0;
    }
}

// In the log already, after a crash or in a later start: nothing happens again.
void RaftCore::go_on_alone() {
    if (configuration().empty() || configuration().message().founding() == options_.recover_founding) return;
    const pb::RaftConfiguration& before = configuration().message();
    pb::RaftConfiguration alone;
    alone.add_voters(options_.node_id);
    if (options_.storage != 0) {
        pb::RaftStorage* bound = alone.add_storages();
        bound->set_id(options_.node_id);
        bound->set_storage(options_.storage);
    }
    for (const pb::RaftMember& member : before.addresses()) {
        if (member.id() == options_.node_id) *alone.add_addresses() = member;
    }
    for (const pb::NodeProfile& profile : before.profiles()) {
        if (profile.id() != options_.node_id) continue;
        *alone.add_profiles() = profile;
    }
    alone.set_founding(options_.recover_founding);
    alone.set_feature_level(before.feature_level());
    keep_removals(before, &alone);
    *alone.mutable_recovered() = before.recovered();
    if (!before.founding().empty()) alone.add_recovered(before.founding());
    const uint64_t held = terms_.last_index();
    const bool is_root = entry_in(options_.recover_founding) == 0;
    *alone.mutable_recovered_indexes() = before.recovered_indexes();
    if (is_root && !before.founding().empty()) alone.add_recovered_indexes(held);
    if (is_root && before.feature_level() >= kExpectedNodesLevel) keep_expected_nodes(before, &alone);
    *alone.mutable_unfinished_commands() = before.unfinished_commands();
    keep_rotation_record(before, &alone);
    alone.set_tolerate(before.tolerate());
    set_term(first_term(options_.recover_founding, term_), "");
    append_configuration(alone);
    uncommitted_.clear();
    uncommitted_bytes_ = 0;
    effects_.notice = str_cat(options_.node_id, " continues as the only voter after `cluster recover`, with the ", held,
                              " entries in its log: entries that only other nodes held are lost, and unacknowledged "
                              "entries may now be committed");
}

}  // namespace sandstore
