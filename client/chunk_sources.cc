#include "client/chunk_sources.h"

#include <algorithm>

#include "client/operation.h"

namespace sandstore {

namespace {

constexpr size_t kComputingMax = 3;
constexpr uint64_t kHedgeAfterUs = 50'000;
constexpr uint64_t kHedgeBelowBytesPerUs = 8;

void add_sources(const std::vector<std::string>& servers, bool computing, const Calls& calls, Context& context,
                 std::vector<ChunkSource>* sources) {
    if (servers.empty()) return;
    std::vector<ChunkSource> added;
    const size_t first = context.random() % servers.size();
    for (size_t i = 0; i < servers.size(); ++i) added.push_back({servers[(first + i) % servers.size()], computing});
    for (ChunkSource& source : added) source.rank = calls.rank_of(source.server, context.now_us());
    std::ranges::stable_sort(added, {}, &ChunkSource::rank);
    if (computing) added.resize(std::min(added.size(), kComputingMax));
    sources->insert(sources->end(), added.begin(), added.end());
}

}  // namespace

std::vector<ChunkSource> sources_of(const pb::ChunkPlace& place, const Calls& calls, Context& context) {
    std::vector<ChunkSource> sources;
    std::vector<std::string> servers;
    std::ranges::copy_if(place.addresses(), std::back_inserter(servers), is_server_address);
    add_sources(servers, false, calls, context, &sources);
    servers.clear();
    for (const pb::Stripe::Part& part : place.stripe().parts()) {
        for (const std::string& address : part.addresses()) {
            const bool known =
                std::ranges::count(servers, address) > 0 || std::ranges::count(place.addresses(), address);
            if (!known && is_server_address(address)) servers.push_back(address);
        }
    }
    add_sources(servers, true, calls, context, &sources);
    std::ranges::stable_partition(sources,
                                  [](const ChunkSource& one) { return one.rank < PeerTable::Rank::kImpaired; });
    return sources;
}

std::optional<CallRequest::Hedge> hedge_at(const std::vector<ChunkSource>& sources, size_t next,
                                           const pb::ChunkGet& get, const pb::Stripe* stripe) {
    if (next >= sources.size() || sources[next].rank >= PeerTable::Rank::kImpaired) return std::nullopt;
    const ChunkSource& source = sources[next];
    pb::ChunkGet second = get;
    if (source.computes) *second.mutable_stripe() = *stripe;
    return CallRequest::Hedge{source.server, source.actor(), message_of(std::move(second)),
                              kHedgeAfterUs + get.length() / kHedgeBelowBytesPerUs};
}

}  // namespace sandstore
