// Compares the chunks that the namespace wants with those that the nodes have, while the cluster is used.
//
// Both sides are sorted by id and are gone through together, range by range: memory does not grow with the chunks.
// What is out of order is looked at again and again for a while, because files come and go and nodes mend meanwhile:
// only what stays so is a finding. A chunk that no file uses counts when it is so old that it can be no upload any
// more; those of files that were removed lately are just being deleted.
//
// Not covered: whether bytes are what they should be. Nodes say what they know to be damaged; their scrub finds it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "apps/fsck/census_check.h"
#include "apps/fsck/fsck_cluster.h"
#include "messages/envelope.pb.h"

namespace sandstore {

enum class ChunkFault {
    kMissing,  // No node has an intact copy.
    kDamaged,  // A node's copy is; others are intact.
    kShort,    // Fewer copies than there should be.
    kExtra,    // On a node where it does not belong.
};
inline constexpr size_t kChunkFaults = 4;
std::string_view name_of(ChunkFault fault);  // "missing", "damaged", "short", "extra"

struct ChunkFinding {
    ChunkKey chunk;
    ChunkFault fault = ChunkFault::kMissing;
    std::vector<std::string> nodes;  // Whose copy is damaged, lacking or too much.
};

struct ChunkReport {
    uint64_t chunks = 0;  // That the namespace wants.
    uint64_t counts[kChunkFaults] = {};
    std::vector<ChunkFinding> findings;         // In the order of the ids; the first ones when there are very many.
    std::set<std::string> nodes;                // That have to do with any of them.
    std::map<std::string, std::string> silent;  // Nodes that could not be looked at, and why.
    std::string problem;                        // Why the namespace could not be read to its end; empty: it was.
    CensusVerdict census;

    uint64_t count(ChunkFault fault) const { return counts[static_cast<size_t>(fault)]; }
    bool any() const;
    bool complete() const { return problem.empty() && silent.empty(); }
};

class ChunkCheck {
 public:
    static constexpr uint32_t kPageChunks = 2'000;   // Of the namespace and of a node, in one answer.
    static constexpr uint32_t kAgainChunks = 1'000;  // The same where single chunks are looked at again.
    static constexpr size_t kSuspectsMax = 200'000;  // Looked at again; what is beyond counts at once.
    static constexpr int kCandidatesMax = 1'000;     // Asked about at once.
    static constexpr int kTriesMax = 5;
    static constexpr uint64_t kTryPauseUs = 300'000;
    static constexpr uint64_t kAgainEveryUs = 2'000'000;
    // A chunk without a file may be an upload for so long: as long as nodes keep it (kOrphanGraceUs), and some minutes
    // for them to notice.
    static constexpr uint64_t kUploadUs = 2'400'000'000;

    struct Options {
        std::vector<std::string> nodes;  // All members.
        size_t homes = 0;                // Those of them that may get chunks.
        uint64_t settle_us = 0;          // What is out of order for so long is a finding.
        std::function<void(uint64_t done, uint64_t total)> on_progress;
    };

    ChunkCheck(FsckCluster& cluster, Options options) : cluster_(cluster), options_(std::move(options)) {}

    ChunkReport run();

 private:
    struct Copies {
        pb::ChunkPlace place;
        std::set<std::string> intact;
        std::set<std::string> damaged;
    };
    using Page = std::map<ChunkKey, Copies>;
    struct Range {
        ChunkKey after;
        uint32_t limit = 0;
        std::span<const ChunkKey> only;  // Nothing else is judged. Empty: everything is.
    };
    // What a range turned out to be.
    struct Looked {
        uint64_t chunks = 0;
        ChunkKey last;
        bool at_end = false;
        std::vector<ChunkFinding> findings;
    };

    bool read_totals();
    pb::QueryResult read_census();
    bool look(const Range& range, Looked* looked);  // False: the namespace does not answer.
    bool look_at_all(std::vector<ChunkFinding>* found);
    bool look_again(std::vector<ChunkFinding>* found);
    void read_lists(const Range& range, ChunkKey until, bool at_end, Page* page, Looked* looked);
    void take_list(const std::string& node, const pb::ChunkListReply& list, const Range& range, Page* page,
                   std::vector<pb::ChunkStatus>* strangers) const;
    void judge_strangers(const std::string& node, const std::vector<pb::ChunkStatus>& strangers, Looked* looked);
    void judge(ChunkKey key, const Page& page, Looked* looked);
    bool is_computable(const pb::Stripe& stripe, const Page& page) const;
    void settle(ChunkFinding finding);
    std::vector<Message> ask(std::vector<FsckCluster::Question> questions);
    Message ask_namespace(pb::Query query);

    FsckCluster& cluster_;
    std::map<ChunkKey, std::vector<ChunkKey>> together_;  // Of what was found last: the parts of its stripe.
    const Options options_;
    ChunkReport report_;
    WalkTotals walked_;
    uint32_t copies_ = 0;
    uint64_t total_ = 0;
    uint64_t clock_us_ = 0;  // The cluster's, as last heard.
};

}  // namespace sandstore
