#include "search/store/dictionary_writer.h"

#include <algorithm>

#include "search/base/bytes.h"

namespace sandstore::search {

void DictionaryWriter::add(std::string_view key, std::string_view payload) {
    size_t shared = std::mismatch(key.begin(), key.end(), last_key_.begin(), last_key_.end()).first - key.begin();
    if (leaf_keys_ == 0) {
        const std::string_view separator = key.substr(0, shared + 1);
        if (group_leaves_ == 0) info_.groups.push_back({std::string(separator), 0, 0});
        ByteWriter(&index_).string(separator);
        shared = 0;
    }
    ByteWriter leaf(&leaves_);
    leaf.varint(shared);
    leaf.string(key.substr(shared));
    leaf.string(payload);
    last_key_ = key;
    ++info_.size;
    if (++leaf_keys_ == info_.block_keys) end_leaf();
}

void DictionaryWriter::end_leaf() {
    ByteWriter(&index_).varint(leaves_.size() - leaf_start_);
    leaf_start_ = leaves_.size();
    leaf_keys_ = 0;
    if (++group_leaves_ == info_.block_keys) end_group();
}

void DictionaryWriter::end_group() {
    info_.groups.back().offset = out_->offset();
    info_.groups.back().index_bytes = index_.size();
    out_->append(index_);
    out_->append(leaves_);
    index_.clear();
    leaves_.clear();
    leaf_start_ = 0;
    group_leaves_ = 0;
}

DictionaryInfo DictionaryWriter::finish() {
    if (leaf_keys_ > 0) end_leaf();
    if (group_leaves_ > 0) end_group();
    return std::move(info_);
}

}  // namespace sandstore::search
