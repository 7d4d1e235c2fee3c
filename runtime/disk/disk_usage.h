// The kinds of data in a node's data directory (docs/reference/formats.md), for its disk account.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "messages/disk.pb.h"

namespace sandstore {

class DiskUsage {
 public:
    // Garbage is part of the files of pages and chunks. Only the ResourceMonitor can tell them apart.
    enum Use : uint8_t { kLogs, kSnapshots, kPages, kGarbage, kChunks, kSegments, kTransfers, kOther, kUses };
    static constexpr std::array<std::string_view, kUses> kNames = {"logs",   "snapshots", "pages",     "garbage",
                                                                   "chunks", "segments",  "transfers", "other"};

    // `path` is relative to the data directory.
    void add_file(std::string_view path, uint64_t bytes);
    // Adds the allocated bytes of all files below an open directory, on its file system. Each name of a file with
    // several counts for an equal part. Blocks, and skips what cannot be read.
    void add_directory(int directory, const std::string& prefix = "");
    void fill(pb::DiskReply* reply) const;  // One entry for each use, in their order.

 private:
    std::array<uint64_t, kUses> bytes_ = {};
    std::array<uint64_t, kUses> largest_bytes_ = {};
};

}  // namespace sandstore
