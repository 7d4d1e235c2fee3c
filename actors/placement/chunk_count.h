// The count of one round of the Mover: missing replicas, last copies, exposure and the failure margin
// (pb::CopiesReport). A plain object.
//
// A walk adds every chunk. With a census, the round adds its rows, which assume that each node that answers holds what
// belongs there, and then what the listed chunks lack beyond that. A listed chunk never improves the count, since it
// may have been deleted before the rows were read: the result can be too pessimistic, but not too optimistic.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/placement/page_review.h"
#include "messages/chunk.pb.h"

namespace sandstore {

class ChunkCount {
 public:
    ChunkCount() = default;
    // Nodes in `unverified` lack chunks that are not listed, so they make no other node's replica dispensable.
    ChunkCount(uint32_t default_copies, std::set<std::string> unverified)
        : default_copies_(default_copies), unverified_(std::move(unverified)) {}

    void add_walked(const PageReview& page);
    // `example` is of ChunkPage::example_of(row).
    void add_row(const pb::Census::Row& row, const PageReview& example);
    // Adds what the chunks lack beyond the census's assumption.
    void add_listed(const PageReview& page);
    // Takes the nodes' places from the first page of the census, which has them as of one entry of the log.
    void set_places(const pb::Census& first_page);

    pb::CopiesReport& report() { return report_; }  // Without its nodes.
    const pb::CopiesReport& report() const { return report_; }
    const std::map<std::string, uint64_t>& bytes() const { return bytes_; }  // Of the chunks with a place on each node.
    pb::CopiesReport finish(const CopyHomes& homes) const;

 private:
    struct Shortage {
        bool has_too_few = false;
        bool has_none = false;
        std::vector<std::string> last;  // Without any one of these nodes, the chunk would be unreadable.
    };

    Shortage shortage_of(const ChunkPage& page, const PageChunk& chunk, const CopyHomes& homes) const;
    void add_shortage(const Shortage& shortage, const Shortage& counted, uint64_t chunks);
    // Call it for each chunk of the page. `assumed`: the page as the census has counted it already, or null.
    void add_margin(const PageReview& page, const ChunkKey& key, const PageChunk& chunk, const PageReview* assumed,
                    uint64_t chunks);
    void add_demand(const PageChunk& chunk, const CopyHomes& homes, uint64_t chunks);
    // `example` names the chunk or stripe; "": any of several.
    void add_exposure(const PageReview& page, const ChunkKey& key, const PageChunk& chunk, const std::string& example,
                      uint64_t chunks);
    void add_copies(uint64_t copies, uint64_t bytes);
    void add_findings(const PageReview& page, const ChunkKey& key, const PageChunk& chunk);
    void note_stuck_drain(const PageReview& page, const PageChunk& chunk);

    uint32_t default_copies_ = 0;
    std::set<std::string> unverified_;
    pb::CopiesReport report_;
    std::map<std::string, pb::CopiesReport::Node> nodes_;
    std::map<std::string, uint64_t> bytes_;
    std::map<std::string, uint64_t> last_on_hosts_;
};

}  // namespace sandstore
