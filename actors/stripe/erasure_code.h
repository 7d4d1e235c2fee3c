// Reed-Solomon codes, by isa-l: beside `data` parts of one length some more are computed, and any `data` of them all
// give back each of the others. Byte by byte: the same holds for the same range of all parts. Pure computation.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/payload.h"

namespace sandstore {

// The parity parts that belong to these, which are of one length.
std::vector<std::string> parity_of(const std::vector<std::string_view>& data, uint32_t parity);

// Cuts `bytes` into `data` fragments, pads them with zeros to one length, and appends the parity fragments.
std::vector<Payload> fragments_of(const Payload& bytes, uint32_t data, uint32_t parity);

// The part of this number, counted from 0, those with data first, from `data` others, by their numbers.
std::string rebuild_part(uint32_t part, uint32_t data, uint32_t parts,
                         const std::map<uint32_t, std::string_view>& known);

}  // namespace sandstore
