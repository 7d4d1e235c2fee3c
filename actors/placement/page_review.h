// What the chunks of a page need, given the nodes and their failure domains (failure_domains.h). A view: it changes
// nothing, and is valid as long as the objects that it was made of.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/placement/chunk_nodes.h"
#include "actors/placement/chunk_page.h"
#include "actors/placement/placement.h"

namespace sandstore {

class PageReview {
 public:
    PageReview(const ChunkPage& page, const CopyHomes& homes, const ChunkNodes& nodes, const Placement& placement)
        : page_(page), homes_(homes), nodes_(nodes), placement_(placement) {}

    PageReview of(const ChunkPage& other) const { return {other, homes_, nodes_, placement_}; }
    const ChunkPage& page() const { return page_; }
    const CopyHomes& homes() const { return homes_; }

    // Each function takes a chunk of the page.

    // Describes a further place for a chunk whose places are `taken`.
    Placement::Vacancy vacancy(const ChunkKey& key, const PageChunk& chunk,
                               const std::vector<std::string>& taken) const;

    struct Needs {
        bool has_work = false;    // A place can be changed, or a copy be made other than for the standby.
        uint32_t homeless = 0;    // Missing places that a node can take.
        bool lacks_node = false;  // A place is missing, and no node can take it.
    };
    Needs needs(const ChunkKey& key, const PageChunk& chunk) const;

    // Returns whether another node can take the place that `node` has, and leave the chunk as well spread.
    bool has_substitute(const ChunkKey& key, const PageChunk& chunk, const std::string& node) const;
    // Returns the candidates, which are places of the chunk, whose removal leaves it best spread.
    std::vector<std::string> most_crowded(const ChunkKey& key, const PageChunk& chunk,
                                          const std::vector<std::string>& candidates) const;
    bool keeps_spread(const ChunkKey& key, const PageChunk& chunk, const std::string& from,
                      const std::string& to) const;

    struct Crowded {
        std::string giver;
        Placement::Vacancy vacancy;
    };
    // Returns the place to replace, if the chunk is whole and a node elsewhere would spread it better.
    std::optional<Crowded> crowded_place(const ChunkKey& key, const PageChunk& chunk) const;

    // If the loss of one node, host, rack or zone makes the chunk unreadable, returns a sentence without its subject:
    // "has all its 3 replicas in zone a; ...". A stripe is reported at its first single fragment. Otherwise "".
    std::string exposure(const ChunkKey& key, const PageChunk& chunk) const;
    struct Margin {
        int32_t drives = 0;  // That may fail before the chunk or its stripe is unreadable (runtime/failure_margin.h).
        int32_t hosts = 0;
        std::vector<std::string> needed_hosts;  // The labeled hosts without any one of which it is unreadable.
    };
    // The replicas on `ignored` nodes do not count.
    Margin margin(const PageChunk& chunk, const std::set<std::string>& ignored) const;
    // Names the members that could take a replica of the chunk if they were up and had free space.
    std::string why_no_node(const PageChunk& chunk) const;

 private:
    bool is_host_booting() const;
    SpreadRule spread_rule(const PageChunk& chunk) const;
    // Returns the locations of `places` except `without`; for a fragment, those of the stripe's other fragments.
    Locations neighbors_of(const ChunkKey& key, const PageChunk& chunk, const std::vector<std::string>& places,
                           std::string_view without) const;

    const ChunkPage& page_;
    const CopyHomes& homes_;
    const ChunkNodes& nodes_;
    const Placement& placement_;
};

}  // namespace sandstore
