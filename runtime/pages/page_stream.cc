#include "runtime/pages/page_stream.h"

namespace sandstore {
namespace {

constexpr size_t kOrphansMax = 1 << 16;

// Appends the stream of `ref` from `offset` on, until `out` has `length` bytes.
void append_stream(PageDatabase& database, const PageRef& ref, uint64_t offset, uint64_t length, std::string* out) {
    std::string bytes;
    const PageView page = database.get(ref, &bytes);
    for (const PageRef& child : page.children) {
        if (offset < child.bytes) append_stream(database, child, offset, length, out);
        if (out->size() == length) return;
        offset -= std::min(offset, child.bytes);
    }
    std::string record;
    append_fixed32(static_cast<uint32_t>(page.body.size()), &record);
    append_fixed32(static_cast<uint32_t>(page.children.size()), &record);
    out->append(record.append(page.body), offset, length - out->size());
}

void check_stream(bool is_valid) {
    if (!is_valid) throw PageFailure{pb::STATUS_CORRUPTED, "the received pages differ from those announced"};
}

}  // namespace

std::string export_pages(PageDatabase& database, const PageRef& root, uint64_t offset, uint64_t length) {
    std::string out;
    if (offset >= root.bytes) return out;
    out.reserve(std::min(length, root.bytes - offset));
    append_stream(database, root, offset, length, &out);
    return out;
}

std::optional<PageRef> PageImport::add(PageDatabase& database, const PageRef& source, std::string_view bytes) {
    offset_ += bytes.size();
    end_ = source.bytes;
    std::string_view rest = rest_.append(bytes);
    const uint64_t first_id = next_id_;
    std::string payload;
    while (rest.size() >= kStreamHeaderBytes) {
        const size_t length = fixed32_at(rest, 0);
        const size_t children = fixed32_at(rest, sizeof(uint32_t));
        check_stream(length <= kPageBytesMax && children <= orphans_.size() && orphans_.size() < kOrphansMax);
        if (rest.size() < kStreamHeaderBytes + length) break;
        const PageRef ref = append_page(next_id_++, std::span(orphans_).last(children),
                                        rest.substr(kStreamHeaderBytes, length), &payload);
        orphans_.resize(orphans_.size() - children);
        orphans_.push_back(ref);
        rest.remove_prefix(kStreamHeaderBytes + length);
    }
    std::string(rest).swap(rest_);
    if (!payload.empty()) database.put(first_id, payload);
    if (offset_ < source.bytes) return std::nullopt;
    check_stream(rest_.empty() && orphans_.size() == 1 && orphans_[0].checksum == source.checksum &&
                 orphans_[0].bytes == source.bytes);
    return orphans_[0];
}

}  // namespace sandstore
