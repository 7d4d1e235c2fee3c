// Draws the nodes for a chunk in proportion to their free space, so that nodes of any size become full together.
//
// Each node has a chance of getting one of the chunk's pieces. The nodes with the lowest draws get them, which meets
// those chances closely (Pareto sampling: Rosén, "On sampling with probability proportional to size", 1997).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

namespace sandstore {

// An empty node among full ones would otherwise get a piece of every chunk, and limit the cluster's write rate. The
// factor leaves a margin to twice its share for the error of the sampling.
inline constexpr double kChanceOverShareMax = 1.8;

// Without the disk reserve.
struct NodeSpace {
    uint64_t total_bytes = 0;  // 0: unknown.
    uint64_t free_bytes = 0;
};

// Returns each node's chance of getting one of `pieces`: at most 1, and at most kChanceOverShareMax times what it would
// be by capacity. A node of unknown size counts as the one with the least free space. Empty: no size is known.
std::vector<double> chances_by_space(std::span<const NodeSpace> nodes, size_t pieces);

// Returns the draw of a node with this chance, given a uniformly distributed `lot`.
double draw_by_chance(double chance, uint64_t lot);

}  // namespace sandstore
