#include "actors/state/page_cache.h"

#include <algorithm>

#include "actors/state/page_codec.h"
#include "runtime/check.h"

namespace sandstore {
namespace {

constexpr uint64_t kLoadBytesMax = uint64_t{2} << 20;
constexpr uint64_t kInnerPageBytes = 8192;  // A guess: its reference has only the size of the whole subtree.
constexpr size_t kEvictionsPerTurn = 1024;
constexpr uint64_t kProbationShare = 8;

std::vector<TypedNode> children_of(TypedNode parent) {
    NodeLister lister;
    parent.type->list(parent.node, lister);
    return std::move(lister.children);
}

bool has_loaded_child(const Page& page) {
    return page.ref.has_children &&
           std::ranges::any_of(children_of(page.owner), [](TypedNode child) { return child.node->body != nullptr; });
}

}  // namespace

PageCache::~PageCache() {
    requested_.clear();
    for (const std::list<Page>& queue : queues_)
        SANDSTORE_CHECK(queue.empty(), queue.size(), " pages outlive their cache");
}

void PageCache::add_absent(TypedNode node, const PageRef& ref) {
    std::list<Page>& absent = queues_[Page::kAbsent];
    const auto place = absent.insert(absent.end(), {ref, node, this});
    place->place = place;
    node.node->page = &*place;
}

void PageCache::forget(Page* page) {
    page->owner.node->page = nullptr;
    bytes_[page->queue] -= page->memory_bytes;
    queues_[page->queue].erase(page->place);
}

void PageCache::move(Page* page, Page::Queue to) {
    bytes_[page->queue] -= page->memory_bytes;
    bytes_[to] += page->memory_bytes;
    queues_[to].splice(queues_[to].end(), queues_[page->queue], page->place);
    page->queue = to;
}

// --- Reading

uint64_t PageCache::begin_attempt(uint64_t operation, bool may_load) {
    ++attempt_;
    operation_ = operation == 0 ? attempt_ : operation;
    may_load_ = may_load;
    return attempt_;
}

void PageCache::first_use(Page* page) {
    if (peeked_ != nullptr) {
        if (page->owner.node->body != nullptr) return;
        if (!decode(page, read_(page->ref.id))) throw PageMiss{0, true};
        return peeked_->push_back(page->owner);
    }
    if (page->queue == Page::kAbsent && read_ && !damaged_.contains(page->ref.id))
        fill(page->owner.node, read_(page->ref.id));
    if (page->queue == Page::kAbsent) {
        if (damaged_.contains(page->ref.id)) throw PageMiss{0, true};
        if (!may_load_) throw PageMiss{};
        request(page);
        throw PageMiss{page->load, false};
    }
    if (page->operation != 0 && page->operation != operation_) page->is_hot = true;
    page->operation = operation_;
    page->attempt = attempt_;
}

void PageCache::prefetch(Page* page) {
    if (page->queue != Page::kAbsent) return use(page);
    if (may_load_ && !read_ && requested_bytes_ < kLoadBytesMax && !damaged_.contains(page->ref.id)) request(page);
}

void PageCache::request(Page* page) {
    if (page->load != 0) return;
    page->load = next_load_;
    requested_bytes_ += page->ref.has_children ? kInnerPageBytes : page->ref.bytes;
    ++page->owner.node->references;
    requested_.emplace_back(page->owner.node, page->owner.type->drop);
}

PageCache::Load PageCache::take_load() {
    ++next_load_;
    requested_bytes_ = 0;
    return std::exchange(requested_, {});
}

void PageCache::fill(MapNode* node, std::string_view bytes) {
    Page* page = node->page;
    page->load = 0;
    if (node->body != nullptr) return;
    if (!decode(page, bytes)) {
        damaged_.insert(page->ref.id);
        return;
    }
    page->memory_bytes = static_cast<uint32_t>(page->owner.type->memory_bytes(node, bytes.size()));
    page->attempt = attempt_;  // It stays until the operations that wait have run again.
    move(page, Page::kProbation);
}

bool PageCache::decode(Page* page, std::string_view bytes) {
    const std::optional<PageView> view = parse_page(page->ref, bytes);
    if (!view) return false;
    PageDecoder decoder(*view, this);
    page->owner.type->decode(page->owner.node, decoder);
    if (!decoder.is_complete()) page->owner.type->unload(page->owner.node);
    return decoder.is_complete();
}

bool PageCache::decode_unverified(Page* page) {
    const std::string bytes = read_(page->ref.id);
    const std::optional<PageView> view = parse_unverified_page(bytes);
    if (!view) return false;
    PageDecoder decoder(*view, this);
    page->owner.type->decode(page->owner.node, decoder);
    return true;
}

bool PageCache::peek(std::function<std::string(uint64_t)> read, const std::function<void()>& look) {
    std::vector<TypedNode> peeked;
    peeked_ = &peeked;
    std::swap(read, read_);
    bool is_complete = true;
    std::exception_ptr failure;
    try {
        look();
    } catch (const PageMiss&) {
        is_complete = false;
    } catch (...) {
        failure = std::current_exception();
    }
    for (; !peeked.empty(); peeked.pop_back()) peeked.back().type->unload(peeked.back().node);
    peeked_ = nullptr;
    read_ = std::move(read);
    if (failure) std::rethrow_exception(failure);
    return is_complete;
}

// --- Writing

bool PageCache::store(std::span<const TypedNode> roots, size_t bytes_max, std::string* payload) {
    for (const TypedNode& root : roots) {
        if (root.node->page != nullptr) continue;
        if (!store(children_of(root), bytes_max, payload) || payload->size() >= bytes_max) return false;
        PageEncoder encoder;
        root.type->encode(root.node, encoder);
        const uint64_t memory_bytes = root.type->memory_bytes(root.node, encoder.body.size());
        add_absent(root, store(std::move(encoder), payload));
        root.node->page->memory_bytes = static_cast<uint32_t>(memory_bytes);
        move(root.node->page, Page::kUnwritten);
    }
    return true;
}

PageRef PageCache::store(PageEncoder encoded, std::string* payload) {
    return append_page(next_id_++, encoded.children, encoded.body.take(), payload);
}

void PageCache::note_durable(uint64_t end_id) {
    std::list<Page>& unwritten = queues_[Page::kUnwritten];
    while (!unwritten.empty() && unwritten.front().ref.id < end_id) move(&unwritten.front(), Page::kProbation);
}

uint64_t PageCache::measure_dirty(std::span<const TypedNode> roots) {
    uint64_t bytes = 0;
    for (const TypedNode& root : roots) {
        if (root.node->page == nullptr)
            bytes += root.type->memory_bytes(root.node, 0) + measure_dirty(children_of(root));
    }
    return bytes;
}

// --- Memory

bool PageCache::evict(uint64_t bytes_max, uint64_t kept_attempt) {
    size_t probation_left = queues_[Page::kProbation].size();
    size_t main_left = 2 * (queues_[Page::kMain].size() + probation_left);
    bool has_progress = false;
    for (size_t steps = 0; steps < kEvictionsPerTurn; ++steps) {
        if (clean_bytes() <= bytes_max) return false;
        const bool of_main = bytes_[Page::kMain] > bytes_max - bytes_max / kProbationShare && main_left > 0;
        std::list<Page>& queue = queues_[of_main ? Page::kMain : Page::kProbation];
        if (queue.empty() || (of_main ? main_left : probation_left)-- == 0) return false;
        Page* page = &queue.front();
        if (page->attempt >= kept_attempt) {
            move(page, page->queue);
        } else if (page->is_hot || has_loaded_child(*page)) {
            has_progress = std::exchange(page->is_hot, false) || has_progress;
            move(page, Page::kMain);
        } else {
            has_progress = true;
            SANDSTORE_CHECK(
                queues_[Page::kUnwritten].empty() || page->ref.id < queues_[Page::kUnwritten].front().ref.id, "page ",
                page->ref.id, " is evicted before it is durable");
            move(page, Page::kAbsent);
            page->attempt = page->operation = 0;
            page->owner.type->unload(page->owner.node);
        }
    }
    return has_progress;
}

}  // namespace sandstore
