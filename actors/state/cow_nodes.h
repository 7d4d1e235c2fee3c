// The nodes of a CowMap (cow_map.h): their layout, their reference counts and their form as pages.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <type_traits>

#include "actors/state/key_prefixes.h"
#include "actors/state/page_codec.h"

namespace sandstore {

template <typename Key, typename Value, typename Tally>
struct CowNodes {
    template <typename Item>
    static constexpr bool kHasPayload = std::is_same_v<Item, std::string> || requires(const Item& item) {
        item.payload_bytes();
    };
    static constexpr uint64_t kPayloads = uint64_t{kHasPayload<Key>} + uint64_t{kHasPayload<Value>};
    // Measured (bench/state_bench.cc): larger leaves make changes slower, smaller ones take more memory. Stored pages
    // must still fit, so kLeafEntries and kChildren may only grow.
    static constexpr size_t kLeafBytes = kPayloads == 0 ? 2048 : 1024;
    static constexpr size_t kLeafEntries = std::clamp<size_t>(kLeafBytes / (sizeof(Key) + sizeof(Value)), 8, 64);
    static constexpr size_t kChildren = 32;
    // A leaf is read and written whole, so it also splits at this much payload, if it has enough entries.
    static constexpr size_t kLeafPayloadBytes = 4096;
    static constexpr size_t kLeafEntriesToSplit = 4;
    static constexpr size_t kRewrittenLeafPayloadBytes = 1280;
    static constexpr size_t kReadAheadLeaves = 32;
    static constexpr size_t kDepthMax = 24;
    static constexpr uint64_t kAllocationOverheadBytes = 24;

    struct Totals {
        uint64_t entries = 0;
        uint64_t weight = 0;
        uint64_t payload_bytes = 0;
        [[no_unique_address]] typename Tally::Sum tally = {};
        void persist(auto& archive) { archive(entries, weight, payload_bytes, tally); }
    };
    struct Node : MapNode {
        Totals totals;  // Of everything below.
    };
    struct LeafBody {
        std::array<Key, kLeafEntries> keys;
        std::array<Value, kLeafEntries> values;
    };
    // Such keys are ordered as strings are, whatever the map's comparison.
    static constexpr bool kHasByteKeys = requires(const Key& key) { key.shortest_above(key); };
    struct NoPrefixes {
        void invalidate() {}
    };
    struct InnerBody {
        std::array<Key, kChildren> keys;  // keys[i]: nothing below children[i] is less; keys[0] is not used.
        std::array<Node*, kChildren> children;
        [[no_unique_address]] std::conditional_t<kHasByteKeys, KeyPrefixes<kChildren>, NoPrefixes> prefixes;
    };
    struct Leaf : Node {
        explicit Leaf(LeafBody* entries = new LeafBody) : Node{{.is_leaf = true, .body = entries}, {}} {}
        auto& keys() const { return static_cast<LeafBody*>(this->body)->keys; }
        auto& values() const { return static_cast<LeafBody*>(this->body)->values; }
    };
    struct Inner : Node {
        explicit Inner(InnerBody* entries = new InnerBody) : Node{{.body = entries}, {}} {}
        const auto& keys() const { return static_cast<InnerBody*>(this->body)->keys; }
        auto& edit_keys() {
            prefixes().invalidate();
            return static_cast<InnerBody*>(this->body)->keys;
        }
        auto& prefixes() const { return static_cast<InnerBody*>(this->body)->prefixes; }
        auto& children() const { return static_cast<InnerBody*>(this->body)->children; }
    };

    template <typename SomeNode>
    static SomeNode* loaded(SomeNode* node) {
        if (node->page != nullptr) node->page->cache->use(node->page);
        return node;
    }
    static Leaf* as_leaf(Node* node) { return static_cast<Leaf*>(loaded(node)); }
    static const Leaf* as_leaf(const Node* node) { return static_cast<const Leaf*>(loaded(node)); }
    static Inner* as_inner(Node* node) { return static_cast<Inner*>(loaded(node)); }
    static const Inner* as_inner(const Node* node) { return static_cast<const Inner*>(loaded(node)); }
    static bool is_full(const Node* leaf) {
        return leaf->count == kLeafEntries ||
               (leaf->count >= kLeafEntriesToSplit && leaf->totals.payload_bytes >= kLeafPayloadBytes);
    }
    // Inserts at random keys rewrite a whole stored leaf each, so such leaves split early once the state exceeds its
    // cache.
    static bool is_costly_to_rewrite(const Node* node) {
        return node->page != nullptr && node->count >= kLeafEntriesToSplit &&
               node->totals.payload_bytes >= kRewrittenLeafPayloadBytes && node->page->cache->can_miss();
    }
    // A key above those of the leaf and not above `next`. Short ones keep inner pages small.
    static Key separator([[maybe_unused]] const Leaf* leaf, const Key& next) {
        if constexpr (requires { next.shortest_above(next); }) {
            return next.shortest_above(leaf->keys()[leaf->count - 1]);
        } else {
            return next;
        }
    }
    static size_t capacity(const Node* node) { return node->is_leaf ? kLeafEntries : kChildren; }

    // --- Pages ------------------------------------------------------------------------------------------------------
    static void request(const Node* node) {
        if (node->page != nullptr) node->page->cache->prefetch(node->page);
    }
    static void read_ahead(const Inner* parent, size_t first) {
        if (first == parent->count || parent->children()[first]->body != nullptr) return;
        for (size_t i = first; i < std::min<size_t>(parent->count, first + kReadAheadLeaves); ++i) {
            if (const Node* child = parent->children()[i]; child->is_leaf) request(child);
        }
    }
    // What a parent's page says about a node.
    template <typename Archive>
    static void persist_node(Node** slot, Archive& archive) {
        static constexpr NodeType kType{
            persist_body<PageEncoder>, persist_body<PageDecoder>, persist_body<NodeLister>, unload, drop, memory_of};
        if constexpr (Archive::kDecodes) {
            *slot = archive.number(0) != 0 ? static_cast<Node*>(new Leaf(nullptr)) : new Inner(nullptr);
        } else {
            archive.number((*slot)->is_leaf ? 1 : 0);
        }
        (*slot)->count = static_cast<uint16_t>(archive.number((*slot)->count, capacity(*slot)));
        archive((*slot)->totals);
        archive.child({*slot, &kType});
    }
    template <typename Archive>
    static void persist_body(MapNode* node, Archive& archive) {
        if constexpr (Archive::kDecodes)
            node->body = node->is_leaf ? static_cast<void*>(new LeafBody()) : new InnerBody();
        for (size_t i = 0; i < node->count; ++i) {
            if (node->is_leaf) {
                archive(static_cast<Leaf*>(node)->keys()[i], static_cast<Leaf*>(node)->values()[i]);
                continue;
            }
            if (i > 0) archive(static_cast<InnerBody*>(node->body)->keys[i]);  // A new body has no prefixes yet.
            persist_node(&static_cast<Inner*>(node)->children()[i], archive);
        }
    }
    static uint64_t memory_of(const MapNode* node, uint64_t page_bytes) {
        if (!node->is_leaf) {
            constexpr uint64_t kChildBytes = sizeof(Node) + sizeof(Page) + 2 * kAllocationOverheadBytes;
            return sizeof(InnerBody) + node->count * kChildBytes + (kHasPayload<Key> ? page_bytes : 0);
        }
        if constexpr (std::is_trivially_copyable_v<LeafBody>) return sizeof(LeafBody);
        return sizeof(LeafBody) + node->count * kPayloads * kAllocationOverheadBytes +
               (page_bytes != 0 ? page_bytes : static_cast<const Node*>(node)->totals.payload_bytes);
    }

    // --- Ownership --------------------------------------------------------------------------------------------------
    static void unload(MapNode* node) {
        if (node->is_leaf) {
            delete static_cast<LeafBody*>(node->body);
        } else if (auto* body = static_cast<InnerBody*>(node->body); body != nullptr) {
            for (size_t i = 0; i < node->count; ++i) drop(body->children[i]);
            delete body;
        }
        node->body = nullptr;
    }
    static void drop(MapNode* node) {
        if (--node->references == 0) destroy(node);
    }
    static void destroy(MapNode* node) {
        if (node->page != nullptr) node->page->cache->forget(node->page);
        unload(node);
        if (node->is_leaf) {
            delete static_cast<Leaf*>(node);
        } else {
            delete static_cast<Inner*>(node);
        }
    }
    // Lets go of one node at or below this one; true when it was the last.
    static bool shed(Node* node) {
        if (node->references > 1 || node->is_leaf || node->body == nullptr) {
            drop(node);
            return true;
        }
        if (node->page != nullptr) node->page->cache->forget(node->page);
        Inner* inner = as_inner(node);
        if (shed(inner->children()[inner->count - 1])) --inner->count;
        if (inner->count > 0) return false;
        drop(inner);
        return true;
    }
    static void unshare(Node** slot) {
        Node* shared = *slot;
        if (Page* page = loaded(shared)->page; page != nullptr) {
            page->cache->note_change(*page);
            if (shared->references == 1) page->cache->forget(page);
        }
        if (shared->references == 1) return;
        if (shared->is_leaf) {
            Leaf* copy = new Leaf;
            copy->count = shared->count;
            copy->totals = shared->totals;
            std::copy_n(as_leaf(shared)->keys().begin(), shared->count, copy->keys().begin());
            std::copy_n(as_leaf(shared)->values().begin(), shared->count, copy->values().begin());
            *slot = copy;
        } else {
            Inner* copy = new Inner;
            copy->count = shared->count;
            copy->totals = shared->totals;
            std::copy_n(as_inner(shared)->keys().begin() + 1, shared->count - 1, copy->edit_keys().begin() + 1);
            std::copy_n(as_inner(shared)->children().begin(), shared->count, copy->children().begin());
            for (size_t i = 0; i < copy->count; ++i) ++copy->children()[i]->references;
            *slot = copy;
        }
        --shared->references;
    }
};

}  // namespace sandstore
