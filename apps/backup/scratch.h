// Containers for what backup and fsck remember about each file or chunk. Each keeps a few MiB in memory and the rest
// in a temporary file (scratch_env.h). Values are numbers, strings or protobuf messages, and are returned as copies.
// All functions throw std::runtime_error if the file cannot be read.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "runtime/check.h"
#include "runtime/hex.h"

namespace sandstore {

struct ScratchOptions {
    size_t buffer_bytes = size_t{2} << 20;  // So much is sorted in memory before it is written.
    bool needs_disk = false;  // If the file cannot be written, put() and erase() throw instead of using more memory.
};

class ScratchStore {
 public:
    ScratchStore() = default;
    explicit ScratchStore(ScratchOptions options) : options_(options) {}
    ScratchStore(ScratchStore&&) = default;
    ScratchStore& operator=(ScratchStore&&) = default;

    std::optional<std::string> find(const std::string& key) const;
    void put(const std::string& key, const std::string& value);
    void erase(const std::string& key);
    void for_each(const std::function<bool(const std::string&, const std::string&)>& visit) const;

 private:
    struct Database;
    ScratchOptions options_;
    std::shared_ptr<Database> database_;  // Null until the first put.
};

// Numbered strings, stored in pages so that visiting them in order takes few lookups.
class ScratchPages {
 public:
    const std::string& get(size_t index) { return slot(index); }  // Valid until the next call.
    void set(size_t index, std::string value);

 private:
    static constexpr size_t kItemsPerPage = 32;

    std::string& slot(size_t index);

    ScratchStore store_;
    std::array<std::string, kItemsPerPage> page_;
    size_t page_number_ = 0;
    bool is_dirty_ = false;
};

// Without a value type it is a set.
template <typename Key, typename Value = std::string>
class ScratchMap {
 public:
    std::optional<Value> find(const Key& key) const {
        const std::optional<std::string> bytes = store_.find(encode(key));
        return bytes ? std::optional(decode<Value>(*bytes)) : std::nullopt;
    }
    Value at(const Key& key) const { return find(key).value(); }
    bool contains(const Key& key) const { return store_.find(encode(key)).has_value(); }
    void put(const Key& key, const Value& value = {}) { store_.put(encode(key), encode(value)); }
    void erase(const Key& key) { store_.erase(encode(key)); }
    // Calls `visit(key, value)` in key order while it returns true. Changes made meanwhile are not visited.
    void for_each(const auto& visit) const {
        store_.for_each([&visit](const std::string& key, const std::string& value) {
            return visit(decode<Key>(key), decode<Value>(value));
        });
    }

 private:
    template <typename>
    friend class ScratchList;

    template <typename Item>
    static std::string encode(const Item& item) {
        if constexpr (std::is_integral_v<Item>) {
            return big_endian(item);
        } else if constexpr (std::is_same_v<Item, std::string>) {
            return item;
        } else {
            return item.SerializeAsString();
        }
    }
    template <typename Item>
    static Item decode(const std::string& bytes) {
        if constexpr (std::is_integral_v<Item>) {
            return from_big_endian(bytes);
        } else if constexpr (std::is_same_v<Item, std::string>) {
            return bytes;
        } else {
            Item item;
            const bool is_parsed = item.ParseFromString(bytes);
            SANDSTORE_CHECK(is_parsed, "cannot parse a temporary ", item.GetTypeName());
            return item;
        }
    }

    ScratchStore store_;
};

template <typename Item>
class ScratchList {
 public:
    size_t size() const { return size_; }
    Item operator[](size_t index) const { return Codec::template decode<Item>(items_.get(checked(index))); }
    void set(size_t index, const Item& item) { items_.set(checked(index), Codec::encode(item)); }
    void push_back(const Item& item) { set(size_++, item); }

 private:
    using Codec = ScratchMap<size_t, Item>;

    size_t checked(size_t index) const {
        SANDSTORE_CHECK(index < size_, "index=", index, " size=", size_);
        return index;
    }

    mutable ScratchPages items_;
    size_t size_ = 0;
};

}  // namespace sandstore
