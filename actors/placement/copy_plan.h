// Where the copies of one chunk are, and where they shall be. A plain object: the Mover fills it in page by page and
// carries out what it says.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

struct ChunkCopies {
    std::vector<std::string> places;  // As the namespace has them.
    std::set<std::string> holders;    // Nodes with an intact copy on disk; of those that answer.
    uint32_t own_number = 0;          // How many copies there shall be; 0: as many as of each chunk.
    bool computable = false;          // From the other parts of its stripe.
    std::set<std::string> unable =
        {};  // Nodes that have failed to make their copy for lack of a working disk with space.

    bool can_be_copied() const { return !holders.empty() || computable; }
};

// What is known of the nodes, for all chunks alike.
struct CopyHomes {
    std::set<std::string> homes;      // Members that are not about to leave: only they keep copies.
    std::set<std::string> gone;       // Nodes that have been away for so long that their copies do not count.
    std::set<std::string> answering;  // Nodes that told what they hold.
    uint32_t copies = 0;              // Of each chunk that does not say; at most as many as there are homes.
    std::string standby = {};         // No home, but it gets one more copy of every chunk. Empty: there is none.
    // Those of `gone` that went down with their whole host. They keep their places beside the new ones, so that nothing
    // has to be copied back if the host returns.
    std::set<std::string> may_return = {};
    bool has_hosts = false;  // Some members have a host label.

    bool stays(const std::string& node) const { return homes.contains(node) && !gone.contains(node); }
    bool answers(const std::string& node) const { return answering.contains(node); }
    size_t answering_homes() const;
    size_t copies_of(const ChunkCopies& chunk) const;  // That it shall have. Likewise.
    bool operator==(const CopyHomes&) const = default;
};

// Nodes that have a place, are there to stay and lack their copy: it can be made now.
std::vector<std::string> copies_to_make(const ChunkCopies& chunk, const CopyHomes& nodes);

// Whether the standby lacks the chunk, and can fetch it now.
bool needs_standby_copy(const ChunkCopies& chunk, const CopyHomes& nodes);
// Whether the standby has a place for the chunk, and has reported no intact replica.
bool is_lost_on_standby(const ChunkCopies& chunk, const CopyHomes& nodes);

// Places of which any one may go: there are more than promised, and without it as many intact copies are left as were
// promised. Those without a copy go first. Empty: none may.
std::vector<std::string> surplus_places(const ChunkCopies& chunk, const CopyHomes& nodes);

// The places that the chunk shall have from now on; the same as before when there is nothing to change. One step at a
// time: a new home is added first, and what is not there to stay goes when intact copies stand in its place. Then one
// that is too many goes: somebody came back, the chunk was on its way from one node to another, or fewer are asked for.
// The standby's place comes last. It is added once the standby has the chunk, and replaces no other place.
using ChooseAnother = std::function<std::optional<std::string>(const std::vector<std::string>& taken)>;
using ChooseSurplus = std::function<std::optional<std::string>(const std::vector<std::string>& places)>;
std::vector<std::string> next_places(const ChunkCopies& chunk, const CopyHomes& nodes, const ChooseAnother& choose,
                                     const ChooseSurplus& choose_surplus);

// Returns whether the chunk has exactly the places that it should, each with an intact replica on a node that stays.
bool is_whole(const ChunkCopies& chunk, const CopyHomes& nodes);

// Returns whether a node other than `but` and those in `ignored` has both a place and an intact replica.
bool is_readable_without(const ChunkCopies& chunk, std::string_view but, const std::set<std::string>& ignored);

// Whether fewer copies than promised are where they should be. A node counts that is away for a short time.
bool has_too_few_copies(const ChunkCopies& chunk, const CopyHomes& nodes);

}  // namespace sandstore
