#include "search/phases/hit_merger.h"

#include <algorithm>
#include <cmath>
#include <set>

namespace sandstore::search {

std::vector<MergedHit> merge_hits(std::span<const QueryReply* const> replies, size_t from, size_t size) {
    struct Cursor {
        size_t shard;
        ByteReader rest;
        ByteReader groups;
        size_t rank = 0;
        Hit hit = {};
    };
    std::vector<Cursor> heap;
    std::string_view directions;
    for (size_t shard = 0; shard < replies.size(); ++shard) {
        if (replies[shard] == nullptr || replies[shard]->hits.empty()) continue;
        directions = replies[shard]->directions;
        Cursor& cursor =
            heap.emplace_back(Cursor{shard, ByteReader(replies[shard]->hits), ByteReader(replies[shard]->groups)});
        cursor.hit.decode(&cursor.rest);
    }
    const auto comes_later = [directions](const Cursor& a, const Cursor& b) {
        const int order = compare_hits(directions, a.hit, b.hit);
        return order != 0 ? order > 0 : a.shard > b.shard;
    };
    std::make_heap(heap.begin(), heap.end(), comes_later);
    std::vector<MergedHit> merged;
    std::set<std::string_view> groups;
    for (size_t place = 0; !heap.empty() && merged.size() < size;) {
        std::pop_heap(heap.begin(), heap.end(), comes_later);
        Cursor& next = heap.back();
        const std::string_view group = next.groups.at_end() ? "" : next.groups.string();
        if ((group.empty() || groups.insert(group).second) && place++ >= from) {
            merged.push_back({next.shard, next.rank, {next.hit.document, next.hit.score}, group});
        }
        if (next.rest.at_end()) {
            heap.pop_back();
            continue;
        }
        ++next.rank;
        next.hit.decode(&next.rest);
        std::push_heap(heap.begin(), heap.end(), comes_later);
    }
    return merged;
}

Json summarize_hits(std::span<const QueryReply* const> replies, int64_t count_limit, bool has_plain_total) {
    int64_t total = 0;
    float max_score = kNoScore;
    for (const QueryReply* reply : replies) {
        if (reply == nullptr) continue;
        total += static_cast<int64_t>(reply->total);
        max_score = std::fmax(max_score, reply->max_score);
    }
    Json hits = Json::object();
    if (has_plain_total) {
        hits.add("total", std::min(total, count_limit));
    } else if (count_limit >= 0) {
        Json& object = hits.add("total", Json::object());
        object.add("value", std::min(total, count_limit));
        object.add("relation", total > count_limit ? "gte" : "eq");
    }
    hits.add("max_score", std::isnan(max_score) ? Json() : Json(max_score));
    hits.add("hits", Json::array());
    return hits;
}

}  // namespace sandstore::search
