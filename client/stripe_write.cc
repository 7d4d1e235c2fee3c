#include "client/stripe_write.h"

#include <algorithm>

#include "actors/stripe/erasure_code.h"
#include "client/checksums.h"
#include "runtime/check.h"

namespace sandstore {

StripeWrite::StripeWrite(uint32_t data, uint64_t bytes, Places places) : fragment_bytes_((bytes + data - 1) / data) {
    stripe_.set_data(data);
    *stripe_.mutable_fragments() = std::move(places);
}

std::vector<Message> StripeWrite::make_puts(const Payload& bytes) const {
    std::vector<Message> puts;
    const uint32_t parity = static_cast<uint32_t>(places().size()) - stripe_.data();
    for (Payload& fragment : fragments_of(bytes, stripe_.data(), parity)) {
        pb::ChunkPut put;
        *put.mutable_place() = places()[static_cast<int>(puts.size())];
        put.set_forward(true);
        *put.mutable_checksums() = chunk_checksums(fragment);
        puts.push_back(message_of(std::move(put), std::move(fragment)));
    }
    return puts;
}

bool StripeWrite::end_put(bool is_stored) {
    if (is_stored) ++stored_;
    return ++ended_ == places().size();
}

void StripeWrite::add_extents(uint64_t offset, uint64_t begin, uint64_t length, pb::CommitExtents* commit) const {
    SANDSTORE_CHECK(is_stored(), "only ", stored_, " of ", places().size(), " fragments are stored");
    for (uint64_t at = begin; at < begin + length;) {
        pb::Extent& extent = *commit->add_extents();
        extent.set_offset(offset + (at - begin));
        extent.set_chunk_offset(at % fragment_bytes_);
        extent.set_length(std::min(fragment_bytes_ - extent.chunk_offset(), begin + length - at));
        extent.set_chunk_length(fragment_bytes_);
        *extent.mutable_chunk() = places()[static_cast<int>(at / fragment_bytes_)];
        if (at == 0) *extent.mutable_new_stripe() = stripe_;
        at += extent.length();
    }
}

}  // namespace sandstore
