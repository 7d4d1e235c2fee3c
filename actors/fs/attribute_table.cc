#include "actors/fs/attribute_table.h"

#include <utility>

#include "actors/state/state_hasher.h"
#include "runtime/check.h"

namespace sandstore {

uint64_t AttributeTable::hash_of(uint64_t inode, std::string_view name, std::string_view value) {
    return StateHasher(StateHasher::Kind::kAttribute).add(inode).add(name).add(value).value();
}

const std::string* AttributeTable::find(uint64_t inode, std::string_view name) const {
    return values_.empty() ? nullptr : values_.find(EntryView{inode, name});
}

void AttributeTable::set(uint64_t inode, std::string_view name, std::string value) {
    remove(inode, name);
    hash_ += hash_of(inode, name, value);
    bytes_ += name.size() + value.size();
    const bool added = values_.insert({inode, std::string(name)}, std::move(value));
    SANDSTORE_CHECK(added, "an attribute of inode ", inode);
}

bool AttributeTable::remove(uint64_t inode, std::string_view name) {
    const std::string* value = find(inode, name);
    if (value == nullptr) return false;
    hash_ -= hash_of(inode, name, *value);
    bytes_ -= name.size() + value->size();
    return values_.erase(EntryView{inode, name});
}

void AttributeTable::remove_with_prefix(uint64_t inode, std::string_view prefix) {
    while (!values_.empty()) {
        const auto at = values_.lower_bound(EntryView{inode, prefix});
        if (!at.valid() || at.key().directory != inode || !at.key().name.starts_with(prefix)) return;
        remove(inode, std::string(at.key().name));
    }
}

bool AttributeTable::has_any(uint64_t inode) const {
    if (values_.empty()) return false;
    const auto at = values_.upper_bound(EntryView{inode, kLinkTarget});
    return at.valid() && at.key().directory == inode;
}

uint64_t AttributeTable::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = values_.begin(); at.valid(); at.next()) {
        sum += hash_of(at.key().directory, at.key().name, at.value());
    }
    return sum;
}

}  // namespace sandstore
