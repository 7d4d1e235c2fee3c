#include "apps/backup/exported_namespace.h"

#include <algorithm>

namespace sandstore {
namespace {

constexpr uint64_t kExportCacheBytes = uint64_t{16} << 20;
constexpr uint64_t kExportDirtyBytes = uint64_t{16} << 20;
constexpr size_t kExportBatchBytes = size_t{256} << 10;
constexpr uint64_t kStepsPerProgress = 4096;

void list_loaded_pages(const std::vector<TypedNode>& nodes, std::vector<uint64_t>* pages) {
    for (const auto& [node, type] : nodes) {
        if (node->body == nullptr) continue;
        pages->push_back(node->page->ref.id);
        NodeLister lister;
        if (node->page->ref.has_children) type->list(node, lister);
        list_loaded_pages(lister.children, pages);
    }
}

}  // namespace

ExportedNamespace::ExportedNamespace() {
    cache_.read_with([this](uint64_t page) {
        if (index == 0) loaded_.push_back(page);
        return pages_.at(page);
    });
}

void ExportedNamespace::spill(FileState& growing) {
    on_progress();
    NodeLister roots;
    growing.persist(roots);
    if (PageCache::measure_dirty(roots.children) + cache_.clean_bytes() < kExportCacheBytes + kExportDirtyBytes) return;
    for (bool is_stored = false; !is_stored;) {
        uint64_t page = cache_.next_id();
        std::string batch;
        is_stored = cache_.store(roots.children, kExportBatchBytes, &batch);
        for (std::string_view rest = batch; !rest.empty();) pages_.put(page++, std::string(take_frame(&rest)));
    }
    cache_.note_durable(cache_.next_id());
    // Nothing has been evicted since the last spill, so a page that is no longer loaded has been replaced.
    std::vector<uint64_t> kept;
    list_loaded_pages(roots.children, &kept);
    std::ranges::sort(kept);
    for (const uint64_t page : std::exchange(loaded_, {})) {
        if (!std::ranges::binary_search(kept, page)) pages_.erase(page);
    }
    trim();
    list_loaded_pages(roots.children, &loaded_);
}

void ExportedNamespace::trim() const {
    if (++steps_ % kStepsPerProgress == 0) on_progress();
    cache_.begin_attempt(0, false);
    while (cache_.evict(kExportCacheBytes)) continue;
}

void ExportedNamespace::for_each_entry(uint64_t directory,
                                       const std::function<bool(const std::string&, uint64_t)>& visit) const {
    for (std::string name;;) {
        trim();
        uint64_t inode = 0;
        inodes().for_each_entry(directory, name, [&](const std::string& next_name, uint64_t next_inode) {
            name = next_name;
            inode = next_inode;
            return false;
        });
        if (inode == 0 || !visit(name, inode)) return;
    }
}

}  // namespace sandstore
