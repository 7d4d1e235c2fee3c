// A sorted set of byte strings (keys), each with its rank (ordinal) and a small payload. Terms, the values of string
// columns and document ids are all stored this way.
//
// Keys lie in prefix-compressed leaf blocks. A group of leaves follows its own index block, and only one entry per
// group stays in memory: about one for every 1,000 keys.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/store/file_cursor.h"

namespace sandstore::search {

struct DictionaryInfo {
    struct Group {
        std::string separator;  // Above every key of earlier groups, and not above this group's first key.
        uint64_t offset = 0;    // Of the index block.
        uint64_t index_bytes = 0;
    };

    uint64_t size = 0;
    uint32_t block_keys = 2;  // Keys per leaf, and leaves per group.
    std::vector<Group> groups;
};

// Iterates in unsigned byte order, and starts before the first key. For one thread; the segment must outlive it.
// Every move throws corrupt() for damaged bytes.
class DictionaryCursor {
 public:
    DictionaryCursor() = default;  // Of an empty dictionary.
    DictionaryCursor(const PagedFile* file, const DictionaryInfo* info)
        : info_(info), size_(info->size), index_cursor_(file), leaf_cursor_(file) {}

    uint64_t size() const { return size_; }

    // These return false, and leave the cursor at the end, if there is no such key. Seeks may go backwards.
    bool next();
    bool seek(std::string_view target);  // To the first key that is not below `target`, which must not view key().
    bool seek_ordinal(uint64_t ordinal);
    bool seek_exact(std::string_view target) { return seek(target) && key_ == target; }

    // Valid after a move that returned true, until the next move.
    std::string_view key() const { return key_; }
    std::string_view payload() const { return payload_; }
    uint64_t ordinal() const { return next_ordinal_ - 1; }  // size() at the end.

 private:
    void open_group(uint64_t group);
    void next_leaf();
    void enter_leaf();
    void read_key();
    bool seek_in_new_leaf(std::string_view target);
    bool finish();

    const DictionaryInfo* info_ = nullptr;
    uint64_t size_ = 0;
    uint64_t next_ordinal_ = 0;
    FileCursor index_cursor_;
    FileCursor leaf_cursor_;
    std::string_view index_rest_;  // The entries after that of the current leaf.
    std::string_view leaf_rest_;   // The entries after the current key.
    uint64_t leaf_ = 0;
    uint64_t leaf_offset_ = 0;
    uint64_t leaf_bytes_ = 0;
    uint64_t leaf_end_ordinal_ = 0;
    bool has_key_ = false;
    std::string key_;
    std::string_view payload_;
};

}  // namespace sandstore::search
