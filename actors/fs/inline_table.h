// The content of files that stands in the replicated state itself: what small writes brought along in the log. Extents
// refer to it as they refer to chunks, under a key whose term is 0; it is there as long as an extent does. Copying a
// table costs nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "actors/chunk/chunk_key.h"
#include "actors/state/cow_map.h"

namespace sandstore {

class InlineTable {
 public:
    struct Content {
        std::shared_ptr<const std::string> bytes;  // Never changed.
        uint64_t references = 0;
        size_t payload_bytes() const { return bytes->size(); }
    };
    using Contents = CowMap<uint64_t, Content>;

    // No chunk has such a key: terms begin with 1.
    static bool holds(const ChunkKey& key) { return key.term == 0; }
    static ChunkKey key_of(uint64_t id) { return {0, id}; }

    void add(uint64_t id, std::string bytes);  // New, without references yet; checked.
    void reference(const ChunkKey& key);       // One more extent uses it; it must be there: checked, also below.
    void release(const ChunkKey& key);         // One fewer. The last one takes it away.
    std::string_view bytes_of(const ChunkKey& key) const;
    const Content* find(const ChunkKey& key) const { return contents_.find(key.number); }

    bool empty() const { return contents_.empty(); }
    size_t size() const { return contents_.size(); }
    uint64_t bytes() const { return bytes_; }               // Of all of them.
    const Contents& contents() const { return contents_; }  // By id.
    uint64_t hash() const { return hash_; }                 // 0 when there is nothing.
    uint64_t walk_hash() const;                             // The same, computed from scratch.

    void persist(auto& archive) { archive(contents_, bytes_, hash_); }
    bool discard(size_t* nodes) { return contents_.discard(nodes); }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    static uint64_t hash_of(uint64_t id, std::string_view bytes);

    Contents contents_;
    uint64_t bytes_ = 0;
    uint64_t hash_ = 0;
};

}  // namespace sandstore
