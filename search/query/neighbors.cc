#include "search/query/neighbors.h"

#include <algorithm>
#include <cfloat>
#include <set>

#include "search/store/nested_objects.h"

namespace sandstore::search::queries {
namespace {

class NeighborMatcher final : public Matcher {
 public:
    NeighborMatcher(std::span<const Neighbor> neighbors, float boost) : rest_(neighbors), boost_(boost) {
        cost = neighbors.size();
        for (const Neighbor& neighbor : neighbors) max_score_ = std::max(max_score_, score_of(neighbor));
    }

    DocId first(DocId from) override {
        while (!rest_.empty() && rest_[0].doc < from) rest_ = rest_.subspan(1);
        return rest_.empty() ? kNoMoreDocs : rest_[0].doc;
    }
    void collect(DocId from, DocId to, float /*min_score*/, WindowHits* out) override {
        out->size = 0;
        for (DocId doc = first(from); doc < to; doc = first(doc + 1)) out->add(doc, score_of(rest_[0]));
    }
    void select(std::span<const DocId> docs, WindowHits* out) override {
        out->size = 0;
        for (const DocId doc : docs) {
            if (first(doc) == doc) out->add(doc, score_of(rest_[0]));
        }
    }
    float max_score(DocId /*from*/, DocId /*to*/) override { return max_score_; }

 private:
    float score_of(const Neighbor& neighbor) const { return std::min(neighbor.score * boost_, FLT_MAX / 4096); }

    std::span<const Neighbor> rest_;
    float boost_;
    float max_score_ = 0;
};

}  // namespace

MatcherPtr match_neighbors(const Plan& plan, Workspace* workspace) {
    const auto own = std::ranges::equal_range(plan.neighbors, workspace->index, {}, &Neighbor::segment);
    if (own.empty()) return nullptr;
    workspace->budget->work(own.size());
    return std::make_unique<NeighborMatcher>(std::span(own.begin(), own.end()), plan.boost);
}

std::vector<Neighbor> objects_with_ids(const Query& query, Planner* planner) {
    constexpr uint64_t kWorkPerLookup = 64;
    const std::span<const ShardSegment> segments = planner->reader().at_level(0).segments();
    std::vector<Neighbor> objects;
    for (uint32_t segment = 0; segment < segments.size(); ++segment) {
        NestedRanges ranges(*segments[segment].reader, planner->reader().level());
        std::set<DocId> roots;
        planner->budget()->work(query.terms.size() * kWorkPerLookup);
        for (const std::string& id : query.terms) {
            if (const std::optional<DocId> root = segments[segment].reader->find_id(id)) roots.insert(*root);
        }
        for (const DocId root : roots) {
            for (DocId object = ranges.begin(root), end = ranges.begin(root + 1); object < end; ++object) {
                planner->reserve(2 * sizeof(Neighbor));
                objects.push_back({segment, object, root, 1});
            }
        }
    }
    return objects;
}

}  // namespace sandstore::search::queries
