#include "services/access/tickets.h"

#include <algorithm>

#include "actors/log/little_endian.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kSignatureBytes = 16;
constexpr size_t kTicketBytes = sizeof(uint64_t) + kSignatureBytes;  // Until when, and the signature.

std::string session_in(uint32_t group, uint64_t id) {
    return str_cat("session ", group, " ", id);
}

std::string storing(const auto& chunk) {
    return str_cat("store ", chunk.id().term(), " ", chunk.id().number(), " ", chunk.allocated_at_us());
}

std::string reading(const pb::ChunkId& id) {
    return str_cat("read ", id.term(), " ", id.number());
}

// With a stripe of its own choice a client would be given sums of other people's chunks.
std::string computing(const pb::ChunkId& id, const pb::Stripe& stripe) {
    return str_cat(reading(id), " from ", stripe.first().term(), " ", stripe.first().number(), " ", stripe.data(), " ",
                   stripe.parts_size());
}

std::string signed_ticket(Signer& signer, std::string_view user, uint64_t until_us, std::string_view what) {
    std::string ticket;
    append_integer<uint64_t>(&ticket, until_us);
    return ticket + signer.sign(str_cat(user, " ", until_us, " ", what)).substr(0, kSignatureBytes);
}

}  // namespace

Tickets::Tickets(std::string_view key, const std::vector<std::string>& legacy_keys) {
    signers_.emplace_back(key);
    for (const std::string& legacy : legacy_keys) signers_.emplace_back(legacy);
}

std::string Tickets::sign(std::string_view user, uint64_t until_us, std::string_view what) {
    return signed_ticket(signers_.at(signing_), user, until_us, what);
}

bool Tickets::holds(std::string_view ticket, std::string_view user, uint64_t wall_us, std::string_view what) {
    if (ticket.size() != kTicketBytes) return false;
    const auto until_us = get_integer<uint64_t>(ticket.data());
    return wall_us < until_us && std::ranges::any_of(signers_, [&](Signer& signer) {
               return same_secret(ticket, signed_ticket(signer, user, until_us, what));
           });
}

void Tickets::add(std::string_view user, uint64_t wall_us, pb::Envelope* reply) {
    const uint64_t until_us = wall_us + kLifetimeUs;
    if (const uint64_t session = reply->mutation_result().session_id(); session != 0) {
        reply->mutable_mutation_result()->set_ticket(
            sign(user, UINT64_MAX, session_in(reply->from_instance(), session)));
    } else if (reply->has_allocate_chunks_reply()) {
        for (pb::ChunkPlace& place : *reply->mutable_allocate_chunks_reply()->mutable_places()) {
            place.set_ticket(sign(user, until_us, storing(place)));
        }
    } else if (reply->has_query_result()) {
        for (pb::Extent& extent : *reply->mutable_query_result()->mutable_extents()) {
            if (!extent.data().empty()) continue;
            pb::ChunkPlace& place = *extent.mutable_chunk();
            place.set_ticket(sign(user, until_us, reading(place.id())));
            if (place.has_stripe())
                *place.mutable_ticket() += sign(user, until_us, computing(place.id(), place.stripe()));
        }
    }
}

pb::StatusCode Tickets::take(std::string_view user, uint64_t wall_us, pb::Envelope* request) {
    pb::StatusCode code = pb::STATUS_OK;
    const auto take_of_new = [&](auto* chunk) {
        if (code == pb::STATUS_OK && !holds(chunk->ticket(), user, wall_us, storing(*chunk))) code = pb::STATUS_EACCES;
        chunk->clear_ticket();
    };
    const auto take_of_session = [&](auto* asked) {
        const uint64_t id = asked->session_id();
        if (id != 0 && !holds(asked->ticket(), user, wall_us, session_in(request->to_instance(), id)))
            code = pb::STATUS_SESSION_EXPIRED;
        asked->clear_ticket();
    };
    if (request->has_query()) {
        take_of_session(request->mutable_query());
    } else if (request->has_chunk_put()) {
        take_of_new(request->mutable_chunk_put()->mutable_place());
    } else if (const pb::ChunkGet& get = request->chunk_get(); !get.ticket().empty()) {
        const std::string_view both = get.ticket();
        const bool good =
            holds(both.substr(0, kTicketBytes), user, wall_us, reading(get.id())) &&
            (!get.has_stripe() || holds(both.substr(kTicketBytes), user, wall_us, computing(get.id(), get.stripe())));
        if (!good) code = pb::STATUS_EACCES;
        request->mutable_chunk_get()->clear_ticket();
    } else if (request->has_mutation()) {
        pb::Mutation& mutation = *request->mutable_mutation();
        take_of_session(&mutation);
        if (mutation.has_replace_extents()) {
            take_of_new(mutation.mutable_replace_extents()->mutable_extent()->mutable_chunk());
        } else if (mutation.has_abandon_chunks()) {
            for (auto& chunk : *mutation.mutable_abandon_chunks()->mutable_chunks()) take_of_new(&chunk);
        } else if (mutation.has_commit_extents()) {
            for (pb::Extent& extent : *mutation.mutable_commit_extents()->mutable_extents()) {
                if (extent.has_chunk()) take_of_new(extent.mutable_chunk());
                if (!extent.has_new_stripe()) continue;
                for (pb::ChunkPlace& fragment : *extent.mutable_new_stripe()->mutable_fragments())
                    take_of_new(&fragment);
            }
        }
    }
    return code;
}

}  // namespace sandstore
