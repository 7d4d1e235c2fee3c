// Which nodes of a replica's maps (cow_map.h) are in memory, and which only in its database. A plain object without
// I/O; the Pager moves the bytes.
//
// A node is dirty until it is stored as a page. A stored node never changes, and its body may be evicted and loaded
// again. Reading a node without a body throws PageMiss. Nothing is evicted except by evict(), so references into a map
// stay valid during a turn.
//
// Eviction follows S3-FIFO (Yang et al., 2023): a page stays on probation until a second operation uses it, so that a
// scan replaces only other pages on probation.
#pragma once

#include <array>
#include <functional>
#include <list>
#include <memory>
#include <set>

#include "runtime/disk/page_format.h"

namespace sandstore {

class NodeLister;
class PageCache;
class PageDecoder;
class PageEncoder;
struct Page;

struct MapNode {
    uint32_t references = 1;
    uint16_t count = 0;
    bool is_leaf = false;
    void* body = nullptr;  // The keys with their values or children. Null: only on disk.
    Page* page = nullptr;  // Null: dirty.
};

// What the cache needs to know of one type of map.
struct NodeType {
    void (*encode)(MapNode*, PageEncoder&);
    void (*decode)(MapNode*, PageDecoder&);
    void (*list)(MapNode*, NodeLister&);
    void (*unload)(MapNode*);
    void (*drop)(MapNode*);
    uint64_t (*memory_bytes)(const MapNode*, uint64_t page_bytes);  // 0 for the page's size: unknown.
};

struct TypedNode {
    MapNode* node = nullptr;
    const NodeType* type = nullptr;
};

struct Page {
    enum Queue : uint8_t { kAbsent, kUnwritten, kProbation, kMain };

    PageRef ref;
    TypedNode owner;
    PageCache* cache = nullptr;
    std::list<Page>::iterator place = {};
    uint64_t attempt = 0;    // The last one that used it.
    uint64_t operation = 0;  // Likewise.
    uint64_t load = 0;       // The one that will bring it; 0: none.
    uint32_t memory_bytes = 0;
    Queue queue = kAbsent;
    bool is_hot = false;
};

// After it, a state that was being changed may only be destroyed.
struct PageMiss {
    uint64_t load = 0;  // 0: the page was not requested.
    bool is_damaged = false;
};

// Runs `read`, which must change nothing, up to its first miss. Returns false if there was one.
template <typename Read>
bool prefetch_by(const Read& read) {
    try {
        read();
    } catch (const PageMiss&) {
        return false;
    }
    return true;
}

// Runs `work`. After a miss, `read_ahead` requests what the rest of the work will need, so that the next attempt gets
// further by more than one page. It runs on a half-changed state, which it may only search. Costs nothing without a
// miss.
template <typename Work, typename ReadAhead>
auto with_read_ahead(const Work& work, const ReadAhead& read_ahead) {
    try {
        return work();
    } catch (const PageMiss&) {
        prefetch_by(read_ahead);
        throw;
    }
}

// It must outlive all nodes that have a page in it.
class PageCache {
 public:
    using Load = std::vector<std::shared_ptr<MapNode>>;

    explicit PageCache(uint64_t next_id = 1) : next_id_(next_id) {}
    PageCache(const PageCache&) = delete;
    PageCache& operator=(const PageCache&) = delete;
    ~PageCache();

    // --- For the maps
    void use(Page* page) {
        if (page->attempt != attempt_) first_use(page);
    }
    void prefetch(Page* page);  // Requests it if it is absent and there is room in the next load.
    void note_change(const Page& page) { dirty_bytes += page.memory_bytes; }
    void add_absent(TypedNode node, const PageRef& ref);
    void forget(Page* page);  // Its node changes or is destroyed.

    // --- Reading
    // Returns the number of a new attempt. `operation` is that of the first attempt at the same thing, or 0.
    uint64_t begin_attempt(uint64_t operation, bool may_load);
    bool can_miss() const { return !queues_[Page::kAbsent].empty(); }
    size_t requested_pages() const { return requested_.size(); }
    uint64_t next_load() const { return next_load_; }
    Load take_load();  // The pages that were requested since the last call.
    // Gives a requested node its body, or marks the page as damaged.
    void fill(MapNode* node, std::string_view bytes);
    void forget_damage() { damaged_.clear(); }
    // For a caller that may block: a miss calls `read` with the page's id, and throws only if the page is damaged.
    void read_with(std::function<std::string(uint64_t)> read) { read_ = std::move(read); }
    // After read_with(): gives a damaged page's node whatever body can be decoded. The caller must unload it again.
    bool decode_unverified(Page* page);

    // For checkers: runs `look` with pages from `read`, and leaves the cache as it was. False: one was unreadable.
    bool peek(std::function<std::string(uint64_t)> read, const std::function<void()>& look);

    // --- Writing
    // Appends the dirty nodes at and below `roots` to `payload`, children first, while it is shorter than `bytes_max`.
    // Returns true when none is left.
    bool store(std::span<const TypedNode> roots, size_t bytes_max, std::string* payload);
    PageRef store(PageEncoder encoded, std::string* payload);  // A page without a node.
    void note_durable(uint64_t end_id);                        // Pages before this one may be evicted.
    uint64_t next_id() const { return next_id_; }
    static uint64_t measure_dirty(std::span<const TypedNode> roots);

    // --- Memory
    uint64_t clean_bytes() const { return bytes_[Page::kUnwritten] + bytes_[Page::kProbation] + bytes_[Page::kMain]; }
    // Evicts towards `bytes_max`, but no page that was used since `kept_attempt` began. Returns true if it stopped
    // early to keep the turn short.
    bool evict(uint64_t bytes_max, uint64_t kept_attempt = UINT64_MAX);

    uint64_t dirty_bytes = 0;  // An estimate. The owner adds the state's growth, and resets it.

 private:
    void first_use(Page* page);
    bool decode(Page* page, std::string_view bytes);
    void request(Page* page);
    void move(Page* page, Page::Queue to);

    std::array<std::list<Page>, 4> queues_;  // Oldest first.
    std::array<uint64_t, 4> bytes_ = {};
    uint64_t next_id_;
    uint64_t attempt_ = 1;
    uint64_t operation_ = 1;
    bool may_load_ = false;
    Load requested_;
    uint64_t requested_bytes_ = 0;
    uint64_t next_load_ = 1;
    std::set<uint64_t> damaged_;
    std::function<std::string(uint64_t)> read_;
    std::vector<TypedNode>* peeked_ = nullptr;
};

}  // namespace sandstore
