#include "search/store/dictionary.h"

#include <algorithm>

#include "search/base/bytes.h"
#include "search/base/error.h"

namespace sandstore::search {

namespace {

// Keys mostly differ within a few bytes, where this is faster than a call of memcmp().
size_t shared_key_bytes(std::string_view a, std::string_view b) {
    size_t shared = 0;
    while (shared < a.size() && shared < b.size() && a[shared] == b[shared]) ++shared;
    return shared;
}

bool is_key_below(std::string_view a, std::string_view b, size_t shared) {
    return shared < b.size() &&
           (shared == a.size() || static_cast<uint8_t>(a[shared]) < static_cast<uint8_t>(b[shared]));
}

bool is_key_below(std::string_view a, std::string_view b) {
    return is_key_below(a, b, shared_key_bytes(a, b));
}

}  // namespace

// Selects the group's first leaf.
void DictionaryCursor::open_group(uint64_t group) {
    const DictionaryInfo::Group& entry = info_->groups[group];
    has_key_ = false;
    index_rest_ = index_cursor_.read(entry.offset, entry.index_bytes);
    leaf_offset_ = entry.offset + entry.index_bytes;
    leaf_bytes_ = 0;
    next_leaf();
    leaf_ = group * info_->block_keys;
}

// Selects the next leaf of the group, without reading it.
void DictionaryCursor::next_leaf() {
    ByteReader index(index_rest_);
    index.string();
    leaf_offset_ += leaf_bytes_;
    leaf_bytes_ = index.varint();
    index_rest_ = index.rest();
    has_key_ = false;
    ++leaf_;
}

void DictionaryCursor::enter_leaf() {
    leaf_rest_ = leaf_cursor_.read(leaf_offset_, leaf_bytes_);
    next_ordinal_ = leaf_ * info_->block_keys;
    leaf_end_ordinal_ = std::min(size_, next_ordinal_ + info_->block_keys);
}

void DictionaryCursor::read_key() {
    ByteReader leaf(leaf_rest_);
    const uint64_t shared = leaf.varint();
    const std::string_view suffix = leaf.string();
    payload_ = leaf.string();
    leaf_rest_ = leaf.rest();
    // Rising keys guarantee that a caller who alternates seek() and next() makes progress.
    const bool is_valid =
        has_key_ ? shared <= key_.size() && is_key_below(std::string_view(key_).substr(shared), suffix) : shared == 0;
    if (!is_valid) corrupt("key ", next_ordinal_, " of a segment's dictionary is out of order");
    key_.resize(shared);
    key_.append(suffix);
    has_key_ = true;
    ++next_ordinal_;
}

bool DictionaryCursor::finish() {
    next_ordinal_ = size_ + 1;
    has_key_ = false;
    return false;
}

bool DictionaryCursor::next() {
    if (next_ordinal_ >= size_) return finish();
    if (next_ordinal_ == leaf_end_ordinal_) {
        const bool had_key = has_key_;
        const uint64_t leaf = next_ordinal_ / info_->block_keys;
        if (leaf % info_->block_keys == 0) {
            open_group(leaf / info_->block_keys);
        } else {
            next_leaf();
        }
        enter_leaf();
        has_key_ = had_key;
    }
    read_key();
    return true;
}

// Builds only the key that it stops at. Returns false, at the end of the leaf, if all keys are below `target`.
bool DictionaryCursor::seek_in_new_leaf(std::string_view target) {
    enter_leaf();
    ByteReader leaf(leaf_rest_);
    size_t matched = 0;  // What the previous key shares with `target`.
    while (next_ordinal_ < leaf_end_ordinal_) {
        const uint64_t shared = leaf.varint();
        const std::string_view suffix = leaf.string();
        const std::string_view payload = leaf.string();
        ++next_ordinal_;
        if (shared > matched) continue;  // It has the byte that put the previous key below `target`.
        const std::string_view rest = target.substr(shared);
        const size_t more = shared_key_bytes(suffix, rest);
        matched = shared + more;
        if (is_key_below(suffix, rest, more)) continue;
        key_.assign(target.substr(0, shared)).append(suffix);
        payload_ = payload;
        leaf_rest_ = leaf.rest();
        return has_key_ = true;
    }
    return false;
}

bool DictionaryCursor::seek(std::string_view target) {
    if (size_ == 0) return finish();
    const int order = has_key_ ? target.compare(key_) : -1;
    if (order == 0) return true;
    const auto& groups = info_->groups;
    const auto after = std::partition_point(groups.begin() + 1, groups.end(), [&](const DictionaryInfo::Group& group) {
        return !is_key_below(target, group.separator);
    });
    const uint64_t group = after - groups.begin() - 1;
    const uint64_t block_keys = info_->block_keys;
    if (order < 0 || group > leaf_ / block_keys) open_group(group);
    const uint64_t last_leaf = std::min((leaf_ / block_keys + 1) * block_keys - 1, (size_ - 1) / block_keys);
    while (leaf_ < last_leaf && !is_key_below(target, ByteReader(index_rest_).string())) next_leaf();
    if (!has_key_ && seek_in_new_leaf(target)) return true;
    while (next()) {
        if (std::string_view(key_) >= target) return true;
    }
    return false;
}

bool DictionaryCursor::seek_ordinal(uint64_t ordinal) {
    if (ordinal >= size_) return finish();
    const uint64_t block_keys = info_->block_keys;
    const uint64_t leaf = ordinal / block_keys;
    if (!has_key_ || ordinal + 1 < next_ordinal_ || leaf / block_keys != leaf_ / block_keys) {
        open_group(leaf / block_keys);
    }
    while (leaf_ < leaf) next_leaf();
    if (!has_key_) enter_leaf();
    while (next_ordinal_ <= ordinal) read_key();
    return true;
}

}  // namespace sandstore::search
