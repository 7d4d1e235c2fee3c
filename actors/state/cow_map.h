// An ordered map whose copy costs nothing: a B+tree with nodes that copies share. A node that is not shared is changed
// in place; of a shared one, the changing map makes a copy of its own first. So a copy stays as it was, at the price of
// the nodes that change afterwards.
//
// Keys order by Less, which may compare with other types than Key too. Keys and values are default-constructible and
// copyable. Each node knows how many entries are below it and what they weigh together (Weight, of a value), so that a
// part of a map can be taken out at the price of finding its two ends. Reference counts are plain numbers: all copies
// of a map belong to one thread.
//
// A key or value that owns memory outside the tree reports its size with a member function payload_bytes(). The nodes
// sum these too, so a map knows its memory use at any time, also after extract().
//
// Once a map has been stored in a PageCache (page_cache.h), any function that reads entries may throw PageMiss. Sizes,
// sums, copies and destruction never do.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "actors/state/cow_nodes.h"
#include "actors/state/cow_sums.h"
#include "runtime/check.h"
#include "runtime/map_reads.h"
#include "runtime/planted.h"

namespace sandstore {

template <typename Key, typename Value, typename Less = std::less<>, typename Weight = NoWeight,
          typename Tally = NoTally>
class CowMap : CowNodes<Key, Value, Tally> {
    using Nodes = CowNodes<Key, Value, Tally>;
    using Totals = typename Nodes::Totals;
    using Node = typename Nodes::Node;
    using Leaf = typename Nodes::Leaf;
    using Inner = typename Nodes::Inner;
    using Nodes::kPayloads, Nodes::kLeafBytes, Nodes::kChildren, Nodes::kLeafPayloadBytes, Nodes::kLeafEntriesToSplit,
        Nodes::kDepthMax, Nodes::kAllocationOverheadBytes;
    using Nodes::loaded, Nodes::as_leaf, Nodes::as_inner, Nodes::is_full, Nodes::capacity, Nodes::request,
        Nodes::read_ahead, Nodes::separator, Nodes::persist_node, Nodes::drop, Nodes::shed, Nodes::unshare;

 public:
    // A place in a map. Good until that map changes or its cache evicts; changes to its copies do not matter.
    class Cursor {
     public:
        bool valid() const { return depth_ > 0 && leaf().second < leaf().first->count; }
        const Key& key() const { return as_leaf(leaf().first)->keys()[leaf().second]; }
        const Value& value() const { return as_leaf(leaf().first)->values()[leaf().second]; }
        void next() {
            ++map_reads.entries;
            ++path_[depth_ - 1].second;
            to_next_leaf();
            if (leaf().first->body == nullptr && depth_ > 1)
                read_ahead(as_inner(path_[depth_ - 2].first), path_[depth_ - 2].second);
        }
        // Also from behind the last one. At the first one: invalid, and of no more use.
        void previous() {
            ++map_reads.entries;
            size_t level = depth_;
            while (level > 0 && path_[level - 1].second == 0) --level;
            if (level == 0) {
                depth_ = 0;
                return;
            }
            --path_[level - 1].second;
            if (level == depth_) return;
            depth_ = level;
            descend([](const Node* node) { return node->count - 1; });
        }

     private:
        friend class CowMap;
        using Step = std::pair<const Node*, size_t>;

        const Step& leaf() const { return path_[depth_ - 1]; }
        void push(const Node* node, size_t index) {
            SANDSTORE_CHECK(depth_ < kDepthMax, "the map exceeds its maximum depth");
            path_[depth_++] = {node, index};
        }
        // From the last step, which is an inner node, down to a leaf.
        template <typename Choose>
        void descend(Choose choose) {
            while (!leaf().first->is_leaf) {
                const Node* child = as_inner(leaf().first)->children()[leaf().second];
                push(child, static_cast<size_t>(choose(child)));
            }
        }
        // Behind the last entry of a leaf: to the first one of the next, if there is one.
        void to_next_leaf() {
            if (depth_ == 0 || leaf().second < leaf().first->count) return;
            size_t level = depth_ - 1;
            while (level > 0 && path_[level - 1].second + 1 == path_[level - 1].first->count) --level;
            if (level == 0) return;
            ++path_[level - 1].second;
            depth_ = level;
            descend([](const Node*) { return 0; });
        }

        std::array<Step, kDepthMax> path_;
        size_t depth_ = 0;
    };

    // A cursor that stays good when the cache evicts, because it owns the nodes of its path.
    class Bookmark : public Cursor {
     public:
        Bookmark& operator=(const Cursor& at) {
            Cursor::operator=(at);
            hold_path(*this, &held_);
            return *this;
        }
        void next() {
            Cursor::next();
            hold_path(*this, &held_);
        }

     private:
        std::vector<CowMap> held_;
    };

    CowMap() = default;
    CowMap(const CowMap& other) : root_(other.root_) {
        if (root_ != nullptr) ++root_->references;
    }
    CowMap(CowMap&& other) noexcept : root_(std::exchange(other.root_, nullptr)) {}
    CowMap& operator=(CowMap other) noexcept {
        std::swap(root_, other.root_);
        return *this;
    }
    ~CowMap() {
        if (root_ != nullptr) drop(root_);
    }

    size_t size() const { return root_ == nullptr ? 0 : root_->totals.entries; }
    bool empty() const { return root_ == nullptr; }
    uint64_t weight() const { return root_ == nullptr ? 0 : root_->totals.weight; }  // Of all values together.
    uint64_t payload_bytes() const { return root_ == nullptr ? 0 : root_->totals.payload_bytes; }
    // An estimate, which takes leaves to be two thirds full. Memory shared with copies is included.
    uint64_t memory_bytes() const {
        constexpr uint64_t kEntryBytes = (sizeof(Key) + sizeof(Value)) * 3 / 2 + kPayloads * kAllocationOverheadBytes;
        const uint64_t leaves_of_payload = std::min(payload_bytes() / kLeafPayloadBytes, size() / kLeafEntriesToSplit);
        return size() * kEntryBytes + leaves_of_payload * kLeafBytes + payload_bytes();
    }
    typename Tally::Sum tally() const { return root_ == nullptr ? typename Tally::Sum() : root_->totals.tally; }
    // Of the entries with lower keys; without their payload_bytes.
    Totals totals_before(const Key& key) const {
        Totals sum;
        descend([&](const Node* node) {
            const size_t at = node->is_leaf ? entry_index(as_leaf(node), key) : child_index(as_inner(node), key);
            for (size_t i = 0; i < at; ++i) {
                sum.entries += node->is_leaf ? 1 : as_inner(node)->children()[i]->totals.entries;
                sum.weight +=
                    node->is_leaf ? Weight()(as_leaf(node)->values()[i]) : as_inner(node)->children()[i]->totals.weight;
                sum.tally += node->is_leaf ? Tally()(as_leaf(node)->keys()[i], as_leaf(node)->values()[i])
                                           : as_inner(node)->children()[i]->totals.tally;
            }
            return at;
        });
        return sum;
    }

    template <typename Sought>
    const Value* find(const Sought& key) const {
        if (root_ == nullptr) return nullptr;
        ++map_reads.entries;
        const Node* node = root_;
        while (!node->is_leaf) node = as_inner(node)->children()[child_index(as_inner(node), key)];
        const Leaf* leaf = as_leaf(node);
        const size_t at = entry_index(leaf, key);
        return at < leaf->count && !Less()(key, leaf->keys()[at]) ? &leaf->values()[at] : nullptr;
    }
    // For changing the value in place, but not its weight or payload; good until the next change or copy of the map.
    template <typename Sought>
    Value* edit(const Sought& key) {
        if (root_ == nullptr) return nullptr;
        Node** slot = &root_;
        while (true) {
            if (!((*slot)->is_leaf && planted("apply-after-freeze-leaks"))) unshare(slot);
            if ((*slot)->is_leaf) break;
            Inner* inner = as_inner(*slot);
            slot = &inner->children()[child_index(inner, key)];
        }
        Leaf* leaf = as_leaf(*slot);
        const size_t at = entry_index(leaf, key);
        return at < leaf->count && !Less()(key, leaf->keys()[at]) ? &leaf->values()[at] : nullptr;
    }

    // Requests the first page on the way to the key that is not loaded, or returns true. Never throws PageMiss.
    template <typename Sought>
    bool prefetch(const Sought& key) const {
        for (const Node* node = root_; node != nullptr;
             node = as_inner(node)->children()[child_index(as_inner(node), key)]) {
            request(node);
            if (node->is_leaf || node->body == nullptr) return node->body != nullptr;
        }
        return true;
    }
    // The first entry from `key` on whose tally `counts`. That must hold for a sum exactly if it holds for a part.
    template <typename Sought, typename Counts>
    Cursor first_counted(const Sought& key, Counts counts) const {
        const Key* found = root_ == nullptr ? nullptr : first_counted_below(root_, key, counts);
        return found == nullptr ? Cursor() : lower_bound(*found);
    }

    Cursor begin() const {
        return descend([](const Node*) { return 0; });
    }
    Cursor last() const {
        return descend([](const Node* node) { return node->count - 1; });
    }
    // The entry with so many before it; invalid when there are no more.
    Cursor nth(uint64_t before) const {
        if (before >= size()) return {};
        return descend([&before](const Node* node) {
            if (node->is_leaf) return static_cast<size_t>(before);
            size_t at = 0;
            for (; before >= as_inner(node)->children()[at]->totals.entries; ++at) {
                before -= as_inner(node)->children()[at]->totals.entries;
            }
            return at;
        });
    }
    template <typename Sought>
    Cursor lower_bound(const Sought& key) const {
        Cursor cursor = descend([&](const Node* node) {
            return node->is_leaf ? entry_index(as_leaf(node), key) : child_index(as_inner(node), key);
        });
        cursor.to_next_leaf();
        return cursor;
    }
    template <typename Sought>
    Cursor upper_bound(const Sought& key) const {
        Cursor cursor = lower_bound(key);
        if (cursor.valid() && !Less()(key, cursor.key())) cursor.next();
        return cursor;
    }

    // False, and nothing happens, when the key is there already.
    bool insert(Key key, Value value) {
        if (root_ == nullptr) root_ = new Leaf;
        unshare(&root_);
        Sibling made;
        if (!insert_below(root_, &key, &value, totals_of(key, value), &made)) return false;
        if (made.node == nullptr) return true;
        Inner* root = new Inner;
        root->count = 2;
        root->children()[0] = root_;
        root->children()[1] = made.node;
        root->edit_keys()[1] = std::move(made.key);
        recount(root);
        root_ = root;
        return true;
    }

    // Another value, of any weight. False when the key is not there.
    template <typename Sought>
    bool replace(const Sought& key, Value value) {
        const Value* before = find(key);
        if (before == nullptr) return false;
        Totals more{0, Weight()(value) - Weight()(*before), payload_of(value) - payload_of(*before)};
        more.tally += Tally()(key, value);
        more.tally -= Tally()(key, *before);
        Node** slot = &root_;
        while (true) {
            unshare(slot);
            add(*slot, more);
            if ((*slot)->is_leaf) break;
            Inner* inner = as_inner(*slot);
            slot = &inner->children()[child_index(inner, key)];
        }
        Leaf* leaf = as_leaf(*slot);
        leaf->values()[entry_index(leaf, key)] = std::move(value);
        return true;
    }

    // False when the key is not there.
    template <typename Sought>
    bool erase(const Sought& key) {
        if (find(key) == nullptr) return false;
        unshare(&root_);
        erase_below(root_, key);
        lower(&root_);
        return true;
    }

    // Takes the entries from `begin` up to, but without, `end` out: as a map of their own. The price is that of finding
    // the two ends, however many lie between them.
    template <typename Begin, typename End>
    CowMap extract(const Begin& begin, const End& end) {
        CowMap taken;
        if (root_ == nullptr || !Less()(begin, end)) return taken;
        load_edges(root_, begin, end);
        unshare(&root_);
        taken.root_ = extract_below(root_, begin, end);
        lower(&root_);
        lower(&taken.root_);
        return taken;
    }

    // Takes the map apart in portions: lets go of at most `*nodes` nodes, and counts them down. True when nothing is
    // left. The map must not be used otherwise from the first call on.
    bool discard(size_t* nodes) {
        for (; root_ != nullptr && *nodes > 0; --*nodes) {
            if (shed(root_)) root_ = nullptr;
        }
        return root_ == nullptr;
    }

    // Takes part in a page (page_codec.h).
    void persist(auto& archive) {
        if (archive.number(root_ != nullptr ? 1 : 0) == 0) {
            *this = {};
        } else {
            if constexpr (std::is_same_v<decltype(archive), PageDecoder&>) *this = {};
            persist_node(&root_, archive);
        }
    }

 private:
    friend class DamagedMaps;
    // A node that split off, and what its keys begin with.
    struct Sibling {
        Node* node = nullptr;
        Key key{};
    };
    static constexpr size_t kMergedShare = 4;  // A node less than 1/4 full looks for a neighbour to merge with.

    // The first entry not less than the key.
    template <typename Sought>
    static size_t entry_index(const Leaf* leaf, const Sought& key) {
        const auto end = leaf->keys().begin() + leaf->count;
        return static_cast<size_t>(std::lower_bound(leaf->keys().begin(), end, key, Less()) - leaf->keys().begin());
    }
    template <typename Sought>
    static size_t child_index(const Inner* inner, const Sought& key) {
        const std::span<const Key> keys(inner->keys().data() + 1, inner->count - size_t{1});
        if constexpr (Nodes::kHasByteKeys) {
            static_assert(std::is_same_v<Less, std::less<std::string_view>>, "the prefixes are in byte order");
            return inner->prefixes().upper_bound(keys, key);
        } else {
            return static_cast<size_t>(std::upper_bound(keys.begin(), keys.end(), key, Less()) - keys.begin());
        }
    }

    template <typename Choose>
    Cursor descend(Choose choose) const {
        Cursor cursor;
        if (root_ == nullptr) return cursor;
        ++map_reads.entries;
        cursor.push(root_, static_cast<size_t>(choose(root_)));
        cursor.descend(choose);
        return cursor;
    }

    template <typename Sought, typename Counts>
    static const Key* first_counted_below(const Node* node, const Sought& key, Counts counts) {
        if (!counts(node->totals.tally)) return nullptr;
        ++map_reads.entries;
        if (node->is_leaf) {
            const Leaf* leaf = as_leaf(node);
            for (size_t i = entry_index(leaf, key); i < leaf->count; ++i) {
                if (counts(Tally()(leaf->keys()[i], leaf->values()[i]))) return &leaf->keys()[i];
            }
            return nullptr;
        }
        for (size_t i = child_index(as_inner(node), key); i < node->count; ++i) {
            if (const Key* found = first_counted_below(as_inner(node)->children()[i], key, counts)) return found;
        }
        return nullptr;
    }

    static void hold_path(const Cursor& at, std::vector<CowMap>* held) {
        held->resize(at.depth_);
        for (size_t level = 0; level < at.depth_; ++level) {
            Node* node = const_cast<Node*>(at.path_[level].first);
            ++node->references;
            if (Node* before = std::exchange((*held)[level].root_, node)) drop(before);
        }
    }

    // --- Totals
    static void add(Node* node, const Totals& more) {
        node->totals.entries += more.entries;
        node->totals.weight += more.weight;
        node->totals.payload_bytes += more.payload_bytes;
        node->totals.tally += more.tally;
    }
    template <typename Item>
    static uint64_t payload_of([[maybe_unused]] const Item& item) {
        if constexpr (std::is_same_v<Item, std::string>) {
            return item.size();
        } else if constexpr (Nodes::template kHasPayload<Item>) {
            return item.payload_bytes();
        }
        return 0;
    }
    static Totals totals_of(const Key& key, const Value& value) {
        Totals totals{1, Weight()(value), payload_of(key) + payload_of(value)};
        totals.tally += Tally()(key, value);
        return totals;
    }
    static void recount(Leaf* leaf) {
        leaf->totals = {};
        for (size_t i = 0; i < leaf->count; ++i) add(leaf, totals_of(leaf->keys()[i], leaf->values()[i]));
    }
    static void recount(Inner* inner) {
        inner->totals = {};
        for (size_t i = 0; i < inner->count; ++i) add(inner, inner->children()[i]->totals);
    }

    // --- Changes: of nodes that are not shared
    template <typename Items>
    static void open_gap(Items& items, size_t at, size_t count) {
        std::move_backward(items.begin() + at, items.begin() + count, items.begin() + count + 1);
    }
    // The last place is left as if never used: keys and values may hold memory.
    template <typename Items>
    static void close_gap(Items& items, size_t at, size_t count) {
        std::move(items.begin() + at + 1, items.begin() + count, items.begin() + at);
        items[count - 1] = typename Items::value_type{};
    }
    template <typename Items>
    static void move_over(Items& from, size_t begin, size_t end, Items& to, size_t at) {
        for (size_t i = begin; i < end; ++i, ++at) to[at] = std::exchange(from[i], typename Items::value_type{});
    }

    static void put(Leaf* leaf, size_t at, Key* key, Value* value) {
        add(leaf, totals_of(*key, *value));
        open_gap(leaf->keys(), at, leaf->count);
        open_gap(leaf->values(), at, leaf->count);
        leaf->keys()[at] = std::move(*key);
        leaf->values()[at] = std::move(*value);
        ++leaf->count;
    }
    static void put(Inner* inner, size_t at, Sibling* child) {
        open_gap(inner->edit_keys(), at, inner->count);
        open_gap(inner->children(), at, inner->count);
        inner->edit_keys()[at] = std::move(child->key);
        inner->children()[at] = child->node;
        ++inner->count;
    }

    // What is added behind the end of a full node begins a new one, so that rising keys leave full nodes behind.
    static bool insert_into_leaf(Leaf* leaf, Key* key, Value* value, Sibling* made, bool splits_early) {
        const size_t at = entry_index(leaf, *key);
        if (at < leaf->count && !Less()(*key, leaf->keys()[at])) return false;
        if (!is_full(leaf) && !(splits_early && at < leaf->count)) {
            put(leaf, at, key, value);
            return true;
        }
        Leaf* right = new Leaf;
        const size_t count = leaf->count;
        const size_t kept = at == count ? count : count / 2;
        move_over(leaf->keys(), kept, count, right->keys(), 0);
        move_over(leaf->values(), kept, count, right->values(), 0);
        right->count = static_cast<uint16_t>(count - kept);
        leaf->count = static_cast<uint16_t>(kept);
        recount(right);
        recount(leaf);
        if (at > kept || kept == count) {
            put(right, at - kept, key, value);
        } else {
            put(leaf, at, key, value);
        }
        *made = {right, separator(leaf, right->keys()[0])};
        return true;
    }

    // A node that split off below: `inner` has counted what is in it already.
    static void insert_child(Inner* inner, size_t at, Sibling* child, Sibling* made) {
        if (inner->count < kChildren) return put(inner, at, child);
        Inner* right = new Inner;
        const size_t kept = at == kChildren ? kChildren : kChildren / 2;
        if (kept == kChildren) {
            right->count = 1;
            right->children()[0] = child->node;
            recount(right);
            recount(inner);
            *made = {right, std::move(child->key)};
            return;
        }
        made->node = right;
        made->key = inner->keys()[kept];
        move_over(inner->edit_keys(), kept, kChildren, right->edit_keys(), 0);
        move_over(inner->children(), kept, kChildren, right->children(), 0);
        right->count = static_cast<uint16_t>(kChildren - kept);
        inner->count = static_cast<uint16_t>(kept);
        if (at > kept) {
            put(right, at - kept, child);
        } else {
            put(inner, at, child);
        }
        recount(right);
        recount(inner);
    }

    static bool insert_below(Node* node, Key* key, Value* value, const Totals& one, Sibling* made,
                             bool splits_early = false) {
        if (node->is_leaf) return insert_into_leaf(as_leaf(node), key, value, made, splits_early);
        Inner* inner = as_inner(node);
        const size_t at = child_index(inner, *key);
        const bool is_costly = Nodes::is_costly_to_rewrite(inner->children()[at]);
        unshare(&inner->children()[at]);
        if (at + 1 < inner->count && goes_to_the_next(inner->children()[at], inner->children()[at + 1], *key)) {
            unshare(&inner->children()[at + 1]);
            inner->edit_keys()[at + 1] = separator(as_leaf(inner->children()[at]), *key);
            put(as_leaf(inner->children()[at + 1]), 0, key, value);
            add(inner, one);
            return true;
        }
        Sibling child;
        if (!insert_below(inner->children()[at], key, value, one, &child, is_costly)) return false;
        add(inner, one);
        if (child.node != nullptr) insert_child(inner, at + 1, &child, made);
        return true;
    }
    // Behind the end of a full leaf, when the next one has room: otherwise falling keys would make leaves of one entry.
    static bool goes_to_the_next(const Node* node, const Node* next, const Key& key) {
        return node->is_leaf && is_full(node) && !is_full(next) && next->body != nullptr &&
               Less()(as_leaf(node)->keys()[node->count - 1], key);
    }

    // Returns the totals of the erased entry.
    template <typename Sought>
    static Totals erase_below(Node* node, const Sought& key) {
        Totals erased;
        if (node->is_leaf) {
            Leaf* leaf = as_leaf(node);
            const size_t at = entry_index(leaf, key);
            erased = totals_of(leaf->keys()[at], leaf->values()[at]);
            close_gap(leaf->keys(), at, leaf->count);
            close_gap(leaf->values(), at, leaf->count);
            --leaf->count;
        } else {
            Inner* inner = as_inner(node);
            const size_t at = child_index(inner, key);
            unshare(&inner->children()[at]);
            erased = erase_below(inner->children()[at], key);
            mend(inner, at);
        }
        node->totals.entries -= erased.entries;
        node->totals.weight -= erased.weight;
        node->totals.payload_bytes -= erased.payload_bytes;
        node->totals.tally -= erased.tally;
        return erased;
    }

    // Loads every node that extract_below() changes. A miss there would leave nodes with two owners.
    template <typename Begin, typename End>
    static void load_edges(const Node* node, const Begin& begin, const End& end) {
        if (loaded(node)->is_leaf) return;
        const Inner* inner = as_inner(node);
        const size_t first = child_index(inner, begin);
        const size_t last = child_index(inner, end);
        load_edges(inner->children()[first], begin, end);
        if (last != first) load_edges(inner->children()[last], begin, end);
    }
    // What is taken out of a node, as one of the same height; null when that is nothing. The node may be left empty.
    template <typename Begin, typename End>
    static Node* extract_below(Node* node, const Begin& begin, const End& end) {
        return node->is_leaf ? extract_from(as_leaf(node), begin, end) : extract_from(as_inner(node), begin, end);
    }
    template <typename Begin, typename End>
    static Node* extract_from(Leaf* leaf, const Begin& begin, const End& end) {
        const size_t first = entry_index(leaf, begin);
        const size_t last = entry_index(leaf, end);
        if (first == last) return nullptr;
        Leaf* taken = new Leaf;
        move_over(leaf->keys(), first, last, taken->keys(), 0);
        move_over(leaf->values(), first, last, taken->values(), 0);
        move_over(leaf->keys(), last, leaf->count, leaf->keys(), first);
        move_over(leaf->values(), last, leaf->count, leaf->values(), first);
        taken->count = static_cast<uint16_t>(last - first);
        leaf->count = static_cast<uint16_t>(leaf->count - taken->count);
        recount(taken);
        recount(leaf);
        return taken;
    }
    // Of the children at both ends a part, those between whole.
    template <typename Begin, typename End>
    static Node* extract_from(Inner* inner, const Begin& begin, const End& end) {
        const size_t first = child_index(inner, begin);
        const size_t last = child_index(inner, end);
        Inner* taken = new Inner;
        size_t kept = first;
        for (size_t i = first; i < inner->count; ++i) {
            Node* rest = inner->children()[i];
            Node* part = nullptr;
            if (i == first || i == last) {
                unshare(&rest);
                part = extract_below(rest, begin, end);
                if (rest->count == 0) drop(std::exchange(rest, nullptr));
            } else if (i < last) {
                part = std::exchange(rest, nullptr);
            }
            if (part != nullptr) {
                taken->edit_keys()[taken->count] = inner->keys()[i];
                taken->children()[taken->count++] = part;
            }
            if (rest == nullptr) continue;
            if (kept < i) inner->edit_keys()[kept] = std::move(inner->edit_keys()[i]);
            inner->children()[kept++] = rest;
        }
        std::fill(inner->edit_keys().begin() + kept, inner->edit_keys().begin() + inner->count, Key{});
        inner->count = static_cast<uint16_t>(kept);
        recount(inner);
        recount(taken);
        // The children at the ends have become smaller.
        if (first + 1 < inner->count) mend(inner, first + 1);
        if (first < inner->count) mend(inner, first);
        if (taken->count > 1) mend(taken, taken->count - 1u);
        if (taken->count > 0) mend(taken, 0);
        if (taken->count > 0) return taken;
        drop(taken);
        return nullptr;
    }

    // A child that has become small finds a neighbour to merge with, an empty one goes.
    static void mend(Inner* inner, size_t at) {
        const Node* child = inner->children()[at];
        if (child->count >= capacity(child) / kMergedShare) return;
        if (child->count == 0) {
            drop(inner->children()[at]);
            remove_child(inner, at);
            read_ahead(inner, at);  // Queues and intervals are erased in key order.
        } else if (at + 1 < inner->count) {
            merge(inner, at);
        } else if (at > 0) {
            merge(inner, at - 1);
        }
    }
    // A root with one child gives way to it, an empty one to nothing. Not shared, as nodes are that were just changed.
    static void lower(Node** root) {
        while (*root != nullptr && !(*root)->is_leaf && (*root)->count == 1) {
            Inner* old = as_inner(*root);
            *root = old->children()[0];
            old->count = 0;  // Its only child has moved up.
            drop(old);
            unshare(root);
        }
        if (*root == nullptr || (*root)->count > 0) return;
        drop(*root);
        *root = nullptr;
    }
    static void remove_child(Inner* inner, size_t at) {
        close_gap(inner->edit_keys(), at, inner->count);
        close_gap(inner->children(), at, inner->count);
        --inner->count;
    }
    // Puts the children at `at` and at + 1 together, if what comes out is not nearly full again.
    static void merge(Inner* inner, size_t at) {
        const Node* left = inner->children()[at];
        const Node* right = inner->children()[at + 1];
        if (left->count + right->count > capacity(left) / 4 * 3) return;
        if (left->is_leaf && left->totals.payload_bytes + right->totals.payload_bytes > kLeafPayloadBytes / 4 * 3)
            return;
        if (left->body == nullptr || right->body == nullptr) return;  // No result depends on the tree's shape.
        unshare(&inner->children()[at]);
        unshare(&inner->children()[at + 1]);
        Node* into = inner->children()[at];
        Node* from = inner->children()[at + 1];
        if (into->is_leaf) {
            move_over(as_leaf(from)->keys(), 0, from->count, as_leaf(into)->keys(), into->count);
            move_over(as_leaf(from)->values(), 0, from->count, as_leaf(into)->values(), into->count);
        } else {
            as_inner(from)->edit_keys()[0] = inner->keys()[at + 1];
            move_over(as_inner(from)->edit_keys(), 0, from->count, as_inner(into)->edit_keys(), into->count);
            move_over(as_inner(from)->children(), 0, from->count, as_inner(into)->children(), into->count);
        }
        into->count = static_cast<uint16_t>(into->count + from->count);
        add(into, from->totals);
        from->count = 0;
        drop(from);
        remove_child(inner, at + 1);
    }

    Node* root_ = nullptr;
};

}  // namespace sandstore
