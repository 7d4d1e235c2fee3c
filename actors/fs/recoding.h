// Which stripes are recoded, and to which scheme. Pure functions.
//
//   - Recoding never lowers a stripe's parity.
//   - It gains protection if the stripe has less parity than its file asks for, or more fragments than the members
//     have failure domains for. That is automatic.
//   - A stripe that takes more than 1.5 times its data is widened automatically too. Any other change needs a command.
//   - A file gets a stripe of its own, so a shared one stays until its other owners are gone. Only protection is worth
//     that space, and not for a snapshot, of which there may be many.
#pragma once

#include <cstdint>

#include "actors/fs/file_coding.h"
#include "messages/fs.pb.h"

namespace sandstore {

struct RecodeRules {
    pb::RangesToCode::Recode mode;
    const pb::CodingPolicy& policy;
    uint64_t part_bytes_min;
};

// A part of a file that is stored in one stripe.
struct StripeUse {
    FileCoding scheme;
    uint64_t bytes = 0;
    bool is_shared = false;  // Other extents use the stripe too.
    bool is_in_snapshot = false;
};

// Returns the scheme for `bytes` that are replicated so far, or no scheme if they are too short.
FileCoding first_scheme(const pb::Coding& wanted, uint64_t bytes, const RecodeRules& rules);
// Returns the scheme to which the stripe is recoded, or no scheme if it stays as it is.
FileCoding next_scheme(const pb::Coding& wanted, const StripeUse& use, const RecodeRules& rules);
// Returns false if none of the row's stripes would be recoded in a directory that asks for `wanted`.
bool may_be_recoded(const pb::Coding& wanted, const pb::Census::Row& row, const RecodeRules& rules);

}  // namespace sandstore
