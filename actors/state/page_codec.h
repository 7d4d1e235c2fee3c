// How the members of a replicated state, and the keys and values of its maps, are written to pages.
//
// Integers, enumerations, strings, vectors and plain structs of up to seven members need no code. Any other type has a
// member `void persist(auto& archive)` that calls `archive(members...)`; one such function serves all three archives.
// The members and their order are a stored format: a change needs a new kPagedFormatVersion, which the decoder can ask.
#pragma once

#include <memory>
#include <string>
#include <type_traits>
#include <vector>

#include "actors/state/page_cache.h"
#include "actors/state/state_format.h"

namespace sandstore {

inline constexpr uint8_t kPagedFormatVersion = 2;  // Version 1 has no GrantTable.

namespace page_codec {

struct Any {
    template <typename Member>
    operator Member() const;  // NOLINT(google-explicit-constructor): it initializes any member.
};

template <typename Struct, typename... Members>
constexpr size_t member_count() {
    if constexpr (requires { Struct{Members{}..., Any{}}; }) {
        return member_count<Struct, Members..., Any>();
    } else {
        return sizeof...(Members);
    }
}

template <typename Struct>
void visit_members(Struct& item, auto& archive) {
    constexpr size_t kCount = member_count<Struct>();
    if constexpr (kCount == 1) {
        auto& [a] = item;
        archive(a);
    } else if constexpr (kCount == 2) {
        auto& [a, b] = item;
        archive(a, b);
    } else if constexpr (kCount == 3) {
        auto& [a, b, c] = item;
        archive(a, b, c);
    } else if constexpr (kCount == 4) {
        auto& [a, b, c, d] = item;
        archive(a, b, c, d);
    } else if constexpr (kCount == 5) {
        auto& [a, b, c, d, e] = item;
        archive(a, b, c, d, e);
    } else if constexpr (kCount == 6) {
        auto& [a, b, c, d, e, f] = item;
        archive(a, b, c, d, e, f);
    } else if constexpr (!std::is_empty_v<Struct>) {
        auto& [a, b, c, d, e, f, g] = item;
        archive(a, b, c, d, e, f, g);
    }
}

// An archive's number() and text() take the member's value, and return the one that it is to have.
template <typename Archive, typename Item>
void visit(Archive& archive, Item& item) {
    if constexpr (requires { item.persist(archive); }) {
        item.persist(archive);
    } else if constexpr (std::is_same_v<Item, unsigned __int128>) {
        const uint64_t low = archive.number(static_cast<uint64_t>(item));
        item = Item{archive.number(static_cast<uint64_t>(item >> 64))} << 64 | low;
    } else if constexpr (std::is_integral_v<Item> || std::is_enum_v<Item>) {
        item = static_cast<Item>(archive.number(static_cast<uint64_t>(item)));
    } else if constexpr (std::is_same_v<Item, std::string>) {
        [[maybe_unused]] const std::string_view text = archive.text(item);
        if constexpr (Archive::kDecodes) item = text;
    } else if constexpr (std::is_same_v<Item, std::shared_ptr<const std::string>>) {
        [[maybe_unused]] const std::string_view text = archive.text(item ? *item : std::string_view());
        if constexpr (Archive::kDecodes) item = std::make_shared<const std::string>(text);
    } else if constexpr (requires { item.resize(0); }) {
        item.resize(archive.number(item.size(), UINT16_MAX));
        for (auto& element : item) archive(element);
    } else {
        visit_members(item, archive);
    }
}

}  // namespace page_codec

// Writes one page. The maps within it must have been stored.
class PageEncoder {
 public:
    static constexpr bool kDecodes = false;

    PageEncoder() { body.number(kPagedFormatVersion); }
    void operator()(auto&... items) { (page_codec::visit(*this, items), ...); }
    uint64_t number(uint64_t value, uint64_t /*value_max*/ = UINT64_MAX) {
        body.number(value);
        return value;
    }
    std::string_view text(std::string_view value) {
        body.text(value);
        return value;
    }
    void child(TypedNode child) { children.push_back(child.node->page->ref); }

    StateEncoder body;
    std::vector<PageRef> children;
};

// Reads one page. The maps within it get nodes that are not loaded yet.
class PageDecoder {
 public:
    static constexpr bool kDecodes = true;

    PageDecoder(const PageView& page, PageCache* cache) : body_(page.body), children_(page.children), cache_(cache) {
        version_ = number(0, kPagedFormatVersion);
    }
    void operator()(auto&... items) { (page_codec::visit(*this, items), ...); }
    uint64_t number(uint64_t /*old*/, uint64_t value_max = UINT64_MAX) {
        const uint64_t value = body_.number();
        is_valid_ = is_valid_ && value <= value_max;
        return is_valid_ ? value : 0;
    }
    std::string_view text(std::string_view /*old*/) { return body_.text(kPageBytesMax); }
    void child(TypedNode child) {
        is_valid_ = is_valid_ && !children_.empty() && child.node->count > 0;
        cache_->add_absent(child, is_valid_ ? children_.front() : PageRef());
        if (is_valid_) children_ = children_.subspan(1);
    }

    uint64_t version() const { return version_; }
    bool at_end() const { return body_.at_end(); }
    bool is_complete() const { return is_valid_ && !body_.damaged() && body_.at_end() && children_.empty(); }

 private:
    StateDecoder body_;
    std::span<const PageRef> children_;
    PageCache* cache_;
    bool is_valid_ = true;
    uint64_t version_ = 0;
};

// Finds the nodes to which a page would refer.
class NodeLister {
 public:
    static constexpr bool kDecodes = false;

    void operator()(auto&... items) { (page_codec::visit(*this, items), ...); }
    static uint64_t number(uint64_t value, uint64_t /*value_max*/ = UINT64_MAX) { return value; }
    static std::string_view text(std::string_view value) { return value; }
    void child(TypedNode child) { children.push_back(child); }

    std::vector<TypedNode> children;
};

}  // namespace sandstore
