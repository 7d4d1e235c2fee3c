// Reads a CowMap some of whose pages are lost. Its cache must load pages at once (PageCache::read_with).
#pragma once

#include <optional>

#include "actors/state/cow_map.h"

namespace sandstore {

// The entries of an unreadable page.
template <typename Key, typename Value>
struct MapGap {
    std::optional<Key> from;  // No lost key is lower,
    std::optional<Key> to;    // and all are lower than this one.
    uint64_t entries = 0;
    uint64_t weight = 0;
    std::vector<std::pair<Key, Value>> guesses = {};  // Decoded in spite of the checksum. Any of them may be wrong.
};

class DamagedMaps {
 public:
    // Calls `visit(key, value)` and `lose(gap)` in key order, for the keys from `from` to before `to`. Both may evict.
    template <typename Key, typename Value, typename Less, typename... Rest>
    static void walk(const CowMap<Key, Value, Less, Rest...>& map, const auto& visit, const auto& lose,
                     const std::type_identity_t<std::optional<Key>>& from = {},
                     const std::type_identity_t<std::optional<Key>>& to = {}) {
        using Map = CowMap<Key, Value, Less, Rest...>;
        std::vector<std::pair<Map, MapGap<Key, Value>>> stack;
        if (!map.empty()) stack.push_back({map, {}});
        while (!stack.empty()) {
            auto [held, gap] = std::move(stack.back());
            stack.pop_back();
            typename Map::Node* node = held.root_;
            gap.entries = node->totals.entries;
            gap.weight = node->totals.weight;
            const bool is_intact = prefetch_by([&] { Map::loaded(node); });
            const bool has_body = is_intact || node->page->cache->decode_unverified(node->page);
            const auto* leaf = has_body && node->is_leaf ? static_cast<typename Map::Leaf*>(node) : nullptr;
            const auto* inner = has_body && !node->is_leaf ? static_cast<typename Map::Inner*>(node) : nullptr;
            for (size_t i = 0; leaf != nullptr && i < node->count; ++i) {
                const Key& key = leaf->keys()[i];
                if (!(from && Less()(key, *from)) && (!to || Less()(key, *to)))
                    gap.guesses.emplace_back(key, leaf->values()[i]);
            }
            const bool has_children = inner != nullptr && (is_intact || are_its_children(*inner));
            for (size_t i = has_children ? node->count : 0; i-- > 0;) {
                const bool has_from = is_intact && i > 0, has_to = is_intact && i + 1 < node->count;
                if ((has_to && from && !Less()(*from, inner->keys()[i + 1])) ||
                    (has_from && to && !Less()(inner->keys()[i], *to)))
                    continue;
                stack.push_back(
                    {Map(), {has_from ? inner->keys()[i] : gap.from, has_to ? inner->keys()[i + 1] : gap.to}});
                stack.back().first.root_ = inner->children()[i];
                ++inner->children()[i]->references;
            }
            if (is_intact) {
                for (const auto& [key, value] : gap.guesses) visit(key, value);
                continue;
            }
            node->page->owner.type->unload(node);
            if (!has_children) lose(gap);
        }
    }

    // Returns a copy of the value, or nothing if the key is absent or its page is lost.
    template <typename Key, typename Value, typename... Rest>
    static std::optional<Value> find(const CowMap<Key, Value, Rest...>& map, const auto& key) {
        const Value* found = nullptr;
        prefetch_by([&] { found = map.find(key); });
        return found == nullptr ? std::nullopt : std::optional(*found);
    }

    // Loads a small member of a state whole, and moves it into a state with another cache. False: a page is lost.
    template <typename Member>
    static bool move(Member* from, Member* to) {
        NodeLister nodes;
        nodes(*from);
        while (!nodes.children.empty()) {
            const TypedNode next = nodes.children.back();
            nodes.children.pop_back();
            if (Page* page = next.node->page; page != nullptr) {
                if (!prefetch_by([&] { page->cache->use(page); })) return false;
                page->cache->forget(page);
            }
            next.type->list(next.node, nodes);
        }
        *to = std::exchange(*from, {});
        return true;
    }

 private:
    // Each child has its own checksum, and in a table the weights are hashes of the rows.
    static bool are_its_children(const auto& damaged) {
        uint64_t weight = 0;
        for (size_t i = 0; i < damaged.count; ++i) weight += damaged.children()[i]->totals.weight;
        return weight != 0 && weight == damaged.totals.weight;
    }
};

}  // namespace sandstore
