#include "services/requests/recent_requests.h"

#include <algorithm>
#include <utility>

#include "runtime/text.h"
#include "services/http/route_table.h"

namespace sandstore::requests {
namespace {

constexpr size_t kRingRecordsMax = 1000, kRingBytesMax = 1 << 20;
constexpr size_t kLargeRingFactor = 4;  // For all requests between two polls, or the items of a few batches.

}  // namespace

RecentRequests::Kind RecentRequests::kind_of(const LoggedRequest& request) {
    const bool is_miss = request.is_miss();
    if (request.is_internal && request.has_failed()) return kMissed;
    if (request.has_failed() && !is_miss) return request.is_routine() ? kItems : kFailed;
    if (request.is_slow()) return kSlow;
    return is_miss ? kMissed : kOrdinary;
}

void RecentRequests::add(RequestPointer request) {
    const Kind kind = kind_of(*request);
    const size_t factor = kind == kOrdinary || kind == kItems ? kLargeRingFactor : 1;
    Ring& ring = rings_[kind];
    ring.bytes += request->memory_bytes();
    ring.entries.push_back({std::move(request), added_++, ring.count++, kind});
    while (ring.entries.size() > factor * kRingRecordsMax || ring.bytes > factor * kRingBytesMax) {
        ring.bytes -= ring.entries.front().request->memory_bytes();
        ring.entries.pop_front();
    }
}

RecentRequests::Page RecentRequests::read(const RequestQuery& query, size_t bytes_max) const {
    const auto given = query.cursors.find(node_);
    const bool continues = given != query.cursors.end();
    const size_t kinds = query.wants_all || !query.id.empty() ? kKinds : kOrdinary;
    std::array<uint64_t, kKinds> from = {}, to = {};
    std::string_view position = continues ? std::string_view(given->second) : "";
    const bool is_same_run = parse_count(take_item(&position, ':')) == run_;
    std::vector<const Entry*> matches;
    for (size_t kind = 0; kind < kKinds; ++kind) {
        to[kind] = rings_[kind].count;
        if (is_same_run) from[kind] = std::min(parse_count(take_item(&position, ':')).value_or(0), to[kind]);
        if (kind >= kinds) continue;
        for (const Entry& entry : rings_[kind].entries) {
            if (entry.index >= from[kind] && query.matches(*entry.request)) matches.push_back(&entry);
        }
    }
    std::ranges::sort(matches, {}, &Entry::order);
    if (!continues) std::ranges::reverse(matches);
    Page page;
    size_t bytes = 0;
    for (const Entry* match : matches) {
        if (page.lines.size() < query.limit && bytes < bytes_max) {
            bytes += page.lines.emplace_back(match->request->json(node_)).size();
        } else if (continues) {
            page.has_more = true;
            to[match->kind] = std::min(to[match->kind], match->index);
        }
    }
    page.cursor = str_cat(run_);
    for (size_t kind = 0; kind < kKinds; ++kind) {
        str_append(&page.cursor, ":", to[kind]);
        if (!continues || kind >= (query.wants_all ? kKinds : kOrdinary)) continue;
        const auto first_from = [&entries = rings_[kind].entries](uint64_t index) {
            return std::ranges::lower_bound(entries, index, {}, &Entry::index);
        };
        page.lost += to[kind] - from[kind] - static_cast<uint64_t>(first_from(to[kind]) - first_from(from[kind]));
    }
    return page;
}

}  // namespace sandstore::requests
