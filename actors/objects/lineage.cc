#include "actors/objects/lineage.h"

#include <algorithm>

#include "runtime/check.h"

namespace sandstore {
namespace {

pb::Lineage lineage_of_successor(const pb::Lineage& replaced) {
    pb::Lineage next;
    if (replaced.has_origin()) *next.add_seen() = replaced.origin();
    for (const pb::SiteWrite& write : replaced.seen()) {
        const bool is_superseded = replaced.has_origin() && write.site() == replaced.origin().site();
        if (!is_superseded && next.seen_size() < kSeenSitesMax) *next.add_seen() = write;
    }
    return next;
}

}  // namespace

bool is_valid_replica_lineage(const pb::Lineage& lineage) {
    const auto fits = [](const pb::SiteWrite& write) { return write.etag().size() <= kLineageEtagBytesMax; };
    return lineage.has_origin() && fits(lineage.origin()) && lineage.seen_size() <= kSeenSitesMax &&
           std::ranges::all_of(lineage.seen(), fits);
}

void set_lineage(const pb::ChangeOrigin& writer, const pb::ObjectVersion* current, pb::ObjectVersion* next) {
    next->clear_lineage();
    if (is_valid_replica_lineage(writer.lineage())) {
        *next->mutable_lineage() = writer.lineage();
    } else if (current != nullptr && current->has_lineage()) {
        *next->mutable_lineage() = lineage_of_successor(current->lineage());
    }
    SANDSTORE_CHECK(next->lineage().seen_size() <= kSeenSitesMax, next->lineage().seen_size(), " sites in a lineage");
}

uint64_t write_sequence_of(const pb::ObjectVersion& version) {
    return version.has_file() ? version.file().change_time_us() : version.sequence();
}

bool has_seen(const pb::Lineage& lineage, const pb::SiteWrite& write) {
    const auto is_same = [&write](const pb::SiteWrite& other) {
        return other.sequence() == write.sequence() && other.etag() == write.etag();
    };
    return (lineage.has_origin() && is_same(lineage.origin())) || std::ranges::any_of(lineage.seen(), is_same);
}

}  // namespace sandstore
