#include "search/store/dictionary.h"

#include <algorithm>

#include "search/base/bytes.h"
#include "search/base/error.h"

namespace sandstore::search {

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
        has_key_ ? shared <= key_.size() && suffix > std::string_view(key_).substr(shared) : shared == 0;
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

bool DictionaryCursor::seek(std::string_view target) {
    if (size_ == 0) return finish();
    const int order = has_key_ ? target.compare(key_) : -1;
    if (order == 0) return true;
    const auto& groups = info_->groups;
    const auto after = std::partition_point(groups.begin() + 1, groups.end(), [&](const DictionaryInfo::Group& group) {
        return std::string_view(group.separator) <= target;
    });
    const uint64_t group = after - groups.begin() - 1;
    const uint64_t block_keys = info_->block_keys;
    if (order < 0 || group > leaf_ / block_keys) open_group(group);
    const uint64_t last_leaf = std::min((leaf_ / block_keys + 1) * block_keys - 1, (size_ - 1) / block_keys);
    while (leaf_ < last_leaf && ByteReader(index_rest_).string() <= target) next_leaf();
    if (!has_key_) enter_leaf();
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
