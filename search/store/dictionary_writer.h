// Writes a dictionary (dictionary.h), holding one group of leaves in memory. Others may write to the same output
// between the calls.
//
//   group: index block, leaves
//   index block, per leaf: string separator, varint bytes of the leaf
//   leaf, per key: varint bytes shared with the key before (0 for the first), string suffix, string payload
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/store/dictionary.h"
#include "search/store/paged_file.h"

namespace sandstore::search {

class DictionaryWriter {
 public:
    DictionaryWriter(PagedWriter* out, uint32_t block_keys) : out_(out) { info_.block_keys = block_keys; }

    uint64_t size() const { return info_.size; }
    void add(std::string_view key, std::string_view payload = {});  // Keys must rise strictly.
    DictionaryInfo finish();

 private:
    void end_leaf();
    void end_group();

    PagedWriter* out_;
    DictionaryInfo info_;
    std::string last_key_;
    std::string index_;
    std::string leaves_;
    size_t leaf_start_ = 0;  // In leaves_.
    uint32_t leaf_keys_ = 0;
    uint32_t group_leaves_ = 0;
};

}  // namespace sandstore::search
