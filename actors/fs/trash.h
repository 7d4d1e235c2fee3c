// What was removed and is kept for a while: in the directory `.trash` of the one that it was in, under its name with
// two numbers, "photo.jpg~1766291412-8841": until that second of the cluster's clock, by that entry of the log. All of
// this table follows from these names, so it is no part of the state. Copying it costs nothing (cow_map.h).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/state/cow_map.h"

namespace sandstore {

inline constexpr std::string_view kTrash = ".trash";

std::string name_in_trash(std::string_view name, uint64_t until_s, uint64_t index);
struct TrashedName {
    std::string_view name;  // As it was, or its beginning when it was very long.
    uint64_t until_s = 0;
};
std::optional<TrashedName> parse_name_in_trash(std::string_view name);  // Nothing: somebody else put it there.

class TrashTable {
 public:
    struct Place {
        uint64_t until_s = 0;
        uint64_t directory = 0;
        std::string name;
        auto operator<=>(const Place&) const = default;
    };

    void add(uint64_t directory, std::string_view name);
    void remove(uint64_t directory, std::string_view name);
    // The one whose time is over first; nothing when there is none.
    std::optional<Place> first_until(uint64_t clock_us) const;
    uint64_t due_us() const { return places_.empty() ? 0 : places_.begin().key().until_s * 1'000'000; }

    uint64_t memory_bytes() const { return places_.memory_bytes(); }
    void persist(auto& archive) { archive(places_); }
    bool discard(size_t* nodes) { return places_.discard(nodes); }

 private:
    struct Nothing {};
    CowMap<Place, Nothing> places_;
};

}  // namespace sandstore
