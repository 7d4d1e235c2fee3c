#include "actors/mount/extended_attribute_cache.h"

#include <optional>

namespace sandstore {
namespace {

constexpr size_t kCachedAttributeBytesMax = 8 << 20;
constexpr size_t kCachedAttributeOverheadBytes = 1024;

std::optional<EntryName> attribute_asked_by(const pb::Query& query) {
    const bool lists = query.has_list_extended_attributes();
    const pb::At& at = lists ? query.list_extended_attributes().at() : query.get_extended_attribute().at();
    const std::string& name = query.get_extended_attribute().name();
    // Sandstore's own attributes may be computed from other inodes.
    if ((!lists && name.empty()) || !at.path().empty() || name.find("sandstore.") != std::string::npos)
        return std::nullopt;
    return EntryName(at.inode(), name);
}

}  // namespace

const pb::KernelReply* ExtendedAttributeCache::find(const pb::Query& query, const RecentChanges& changes,
                                                    uint64_t now_us) const {
    const std::optional<EntryName> key = attribute_asked_by(query);
    const auto found = key ? entries_.find(*key) : entries_.end();
    if (found == entries_.end() || now_us >= found->second.until_us) return nullptr;
    return changes.is_unchanged(found->first.first, found->second.known) ? &found->second.reply : nullptr;
}

void ExtendedAttributeCache::add(const pb::Query& query, const pb::KernelReply& reply, RecentChanges::Moment known,
                                 uint64_t until_us) {
    const std::optional<EntryName> key = attribute_asked_by(query);
    if (!key || (reply.status().code() != pb::STATUS_OK && reply.status().code() != pb::STATUS_ENODATA)) return;
    if (added_bytes_ >= kCachedAttributeBytesMax) {
        entries_.clear();
        added_bytes_ = 0;
    }
    added_bytes_ += reply.ByteSizeLong() + kCachedAttributeOverheadBytes;
    entries_[*key] = {reply, known, until_us};
}

}  // namespace sandstore
