// What one site of a pair has to send to the other for one key. These functions are pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "messages/objects.pb.h"

namespace sandstore::feed {

// A key at one site, as a listing `with_history` shows it.
struct KeyVersions {
    void add(const pb::ObjectEntry& entry);

    uint64_t first_site = 0;                       // Of its bucket.
    std::vector<pb::ObjectVersion> versions = {};  // The current one first.
    pb::KeyHistory stored = {};
};

struct PairTransfer {
    enum class Kind : uint8_t { kVersion, kTags, kExpiredMarker };

    Kind kind = Kind::kVersion;
    pb::ObjectVersion version = {};  // As listed.
    bool is_superseded = false;      // As in pb::PairStep::Arrival.
    bool is_head = false;            // It can become current at the other site.
    pb::SiteWrite there = {};        // For tags: the write by which the other site knows the version.
    // For tags: the other site's version, if these replace a concurrent change of its tags.
    std::optional<pb::ObjectVersion> overruled = {};
};

// Heads come first, so that the other site never serves an older version while it catches up.
std::vector<PairTransfer> plan_transfers(const KeyVersions& from, const KeyVersions& to);

// Whether clients read the same at both sites. A delete marker equals no version at all.
bool have_same_current(const KeyVersions& one, const KeyVersions& other);

}  // namespace sandstore::feed
