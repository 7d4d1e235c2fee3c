// Finds the buckets of chunk ids that a round of the Mover has to list, by comparing digests (chunk_digests.h): first
// the coarse ones, then the fine ones where those differ. Its cost follows the differences. A part of the Mover.
//
// Equal digests attest that the node holds exactly what belongs there in that bucket. An attestation lasts for one
// round, and the Mover drops the round when a node restarts, loses a disk, joins or leaves.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/chunk/digest_comparison.h"
#include "actors/placement/id_ranges.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class ChunkSurvey {
 public:
    static constexpr uint64_t kDigestsTimeoutUs = 10'000'000;

    enum class Question : uint8_t {
        kLacksOwn,     // Where may the node lack a chunk that has a place on it?
        kLacksPlaces,  // Where do chunks have no place on it? For the standby. The node is not asked.
        kHasPlaces     // Where do chunks have a place on it? Likewise.
    };
    struct Finding {
        Question question = Question::kLacksOwn;
        std::string node;
        IdRanges buckets;
        uint64_t held_chunks = 0;  // All that the node has, whether they belong there or not.
        bool is_silent = false;    // The node did not answer, so the finding is incomplete.
    };

    ChunkSurvey() = default;
    // The state machine answers as of `read_index` or later.
    ChunkSurvey(std::string own_node, uint64_t read_index) : own_node_(std::move(own_node)), read_index_(read_index) {}

    // Starts to look among `ids`. Several questions run at once.
    void ask(Question question, const std::string& node, IdRanges::Range ids, Context& context);
    // Returns whether the message answers one of the survey's requests.
    bool on_answer(const Message& message, Context& context);

    bool is_done() const { return asked_.empty(); }
    const pb::Status& failure() const { return failure_; }  // Of the state machine. It ends the survey.
    // Returns the findings of the questions asked since the last call. Requires is_done().
    std::vector<Finding> take_findings();

 private:
    struct Search {
        Finding finding;
        IdRanges::Range ids;
        DigestLevel level = DigestLevel::kCoarse;
        IdRanges coarse;  // The coarse buckets that differ.
        ChunkKey from;    // The pages at hand begin with this id's bucket.
        std::optional<pb::ChunkDigests> wanted;
        std::optional<pb::ChunkDigests> held;  // With kLacksPlaces: of the node's places.
    };

    void ask_pages(size_t search, Context& context);
    void send_first_query(Context& context);
    // Returns whether there are further pages to compare.
    static bool compare(Search& search);

    std::string own_node_;
    uint64_t read_index_ = 0;
    std::vector<Search> searches_;
    struct Asked {
        size_t search = 0;
        bool is_of_held = false;  // Otherwise of the wanted digests.
    };
    std::map<RequestId, Asked> asked_;
    // The first is in flight. One for each node at once could overflow the state machine's mailbox in every round.
    std::deque<std::pair<Asked, pb::Query>> queries_;
    pb::Status failure_;
};

}  // namespace sandstore
