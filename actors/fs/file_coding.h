// What somebody said of how files are kept: how many copies, and whether they are coded when they rest.
#pragma once

#include <algorithm>
#include <cstdint>

#include "actors/fs/limits.h"
#include "messages/chunk.pb.h"

namespace sandstore {

// How the files of a directory are coded (messages/chunk.proto).
struct FileCoding {
    uint32_t data = 0;  // 0: as the directory above says; 1: not at all, except for kAutoCoding.
    uint32_t parity = 0;
    bool operator==(const FileCoding&) const = default;
};

inline constexpr FileCoding kAutoCoding{1, 1};  // The scheme follows the members (actors/placement/coding_policy.h).

inline constexpr bool is_coded(const FileCoding& coding) {
    return coding.data >= kCodedDataMin && coding.data <= kCodedDataMax && coding.parity >= 1 &&
           coding.parity <= kCodedParityMax;
}

// Something that a directory can say.
inline constexpr bool is_coding(const FileCoding& coding) {
    return is_coded(coding) || coding == kAutoCoding || (coding.data <= 1 && coding.parity == 0);
}

inline FileCoding coding_of(const pb::Coding& coding) {
    return {coding.data(), coding.parity()};
}

// Returns the data fragments, at most `data`, of a stripe that holds `bytes`. Below kCodedDataMin they are too short.
inline constexpr uint32_t data_for_length(uint32_t data, uint64_t bytes, uint64_t part_bytes_min = kCodedPartBytesMin) {
    return static_cast<uint32_t>(std::min<uint64_t>(data, bytes / std::max<uint64_t>(part_bytes_min, 1)));
}

// The scheme that applies in a directory, with `auto` resolved.
struct AppliedCoding {
    FileCoding scheme = {};  // Not is_coded(): files are replicated.
    bool is_auto = false;
    bool is_default = false;  // Nobody has asked for it, so it yields to a file's own replication factor.
    bool narrows = false;     // As in pb::Coding.
};

inline pb::Coding to_message(const AppliedCoding& coding) {
    pb::Coding message;
    if (!is_coded(coding.scheme)) return message;
    message.set_data(coding.scheme.data);
    message.set_parity(coding.scheme.parity);
    message.set_narrows(coding.narrows);
    return message;
}

// Both in one number, as snapshots have it: the copies of each chunk in the lowest byte, then data and parity.
inline constexpr uint32_t packed_wish(uint32_t copies, const FileCoding& coding) {
    return copies | coding.data << 8 | coding.parity << 16;
}
inline constexpr uint32_t copies_in(uint32_t wish) {
    return wish & 0xff;
}
inline constexpr FileCoding coding_in(uint32_t wish) {
    return {wish >> 8 & 0xff, wish >> 16};
}

}  // namespace sandstore
