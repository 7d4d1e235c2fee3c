// An interval tree: finds the key ranges that contain a key without visiting the others. It is a treap in the order of
// the first keys, whose nodes know the highest end below them.
#pragma once

#include <memory>
#include <utility>

#include "actors/keyspace/key_span.h"
#include "runtime/random.h"

namespace sandstore::etcd {

template <typename Item>
class SpanIndex {
 public:
    // The span's strings must live until erase(). Each item has an `id` of its own.
    void insert(keyspace::KeySpan span, uint64_t id, Item* item) {
        auto [lower, upper] = split(std::move(root_), {span.key, id});
        root_ = join(join(std::move(lower), updated(std::make_unique<Node>(Node{span, id, item}))), std::move(upper));
    }
    void erase(keyspace::KeySpan span, uint64_t id) {
        auto [lower, rest] = split(std::move(root_), {span.key, id});
        root_ = join(std::move(lower), split(std::move(rest), {span.key, id + 1}).second);
    }
    // Calls `visit`, which must not change the index, for each item whose span has `key`. Returns the nodes examined.
    size_t find(std::string_view key, const auto& visit) const { return find(root_.get(), key, visit); }

 private:
    using End = std::pair<bool, std::string_view>;  // Whether there is none; otherwise no key of the span is higher.
    using Place = std::pair<std::string_view, uint64_t>;
    struct Node;
    using Tree = std::unique_ptr<Node>;
    struct Node {
        keyspace::KeySpan span;
        uint64_t id;
        Item* item;
        End highest = {};
        Tree left = {};
        Tree right = {};
    };

    static Tree updated(Tree node) {
        node->highest = {node->span.is_unbounded(), std::max(node->span.key, node->span.range_end)};
        if (node->left) node->highest = std::max(node->highest, node->left->highest);
        if (node->right) node->highest = std::max(node->highest, node->right->highest);
        return node;
    }

    static std::pair<Tree, Tree> split(Tree node, const Place& first_of_upper) {
        if (!node) return {};
        const bool is_lower = Place(node->span.key, node->id) < first_of_upper;
        Tree& child = is_lower ? node->right : node->left;
        std::pair<Tree, Tree> parts = split(std::move(child), first_of_upper);
        Tree& own = is_lower ? parts.first : parts.second;
        child = std::move(own);
        own = updated(std::move(node));
        return parts;
    }

    static Tree join(Tree lower, Tree upper) {
        if (!lower || !upper) return std::move(lower ? lower : upper);
        if (mix64(lower->id) > mix64(upper->id)) {
            lower->right = join(std::move(lower->right), std::move(upper));
            return updated(std::move(lower));
        }
        upper->left = join(std::move(lower), std::move(upper->left));
        return updated(std::move(upper));
    }

    static size_t find(const Node* node, std::string_view key, const auto& visit) {
        if (node == nullptr || node->highest < End(false, key)) return 0;
        const size_t examined = 1 + find(node->left.get(), key, visit);
        if (node->span.contains(key)) visit(node->item);
        return key < node->span.key ? examined : examined + find(node->right.get(), key, visit);
    }

    Tree root_;
};

}  // namespace sandstore::etcd
