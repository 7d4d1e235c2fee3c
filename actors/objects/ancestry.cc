#include "actors/objects/ancestry.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/objects/lineage.h"
#include "actors/objects/object_keys.h"
#include "runtime/crc32c.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kPairFingerprintBytesMax = kLineageEtagBytesMax + 16;
constexpr size_t kArrivalEtagBytes = 16;
constexpr std::string_view kOneWayStampHeader = "x-amz-meta-sandstore-replica";

bool is_valid_ancestry(const pb::Ancestry& ancestry) {
    const auto is_valid = [](const pb::SiteWrite& write) {
        return write.site() != 0 && write.sequence() < kPairSequenceMax &&
               write.etag().size() <= kPairFingerprintBytesMax;
    };
    return is_valid(ancestry.write()) && ancestry.write().sequence() > kNullVersion &&
           ancestry.seen_size() <= kPairSitesMax && std::ranges::all_of(ancestry.seen(), is_valid);
}

}  // namespace

bool is_same_write(const pb::SiteWrite& one, const pb::SiteWrite& other) {
    return one.site() == other.site() && one.sequence() == other.sequence();
}

bool is_later_write(const pb::SiteWrite& one, const pb::SiteWrite& other) {
    return std::pair(one.sequence(), one.site()) > std::pair(other.sequence(), other.site());
}

bool covers(const VersionVector& vector, const pb::SiteWrite& write) {
    return std::ranges::any_of(vector, [&write](const pb::SiteWrite& last) {
        return (last.site() == write.site() && last.sequence() >= write.sequence()) ||
               (!write.etag().empty() && last.etag() == write.etag());
    });
}

void join(const pb::SiteWrite& write, VersionVector* vector) {
    const auto last = std::ranges::find(*vector, write.site(), &pb::SiteWrite::site);
    if (last != vector->end()) {
        // With equal sequences, the entry that has a fingerprint says more.
        if (std::pair(write.sequence(), write.etag().size()) > std::pair(last->sequence(), last->etag().size()))
            *last = write;
        return;
    }
    *vector->Add() = write;
    if (vector->size() > kPairSitesMax) vector->erase(std::max_element(vector->begin(), vector->end(), is_later_write));
}

void join(const VersionVector& other, VersionVector* vector) {
    for (const pb::SiteWrite& write : other) join(write, vector);
}

uint64_t highest_sequence(const VersionVector& vector) {
    uint64_t highest = 0;
    for (const pb::SiteWrite& write : vector) highest = std::max(highest, write.sequence());
    return highest;
}

// The replica of a one-way rule has a stamp, and may have other parts than its original and so another ETag.
std::string fingerprint_of(const pb::ObjectVersion& object) {
    uint32_t sum = crc32c(str_cat(object.size()));
    for (const pb::NamedValue& header : object.headers()) {
        if (header.name() != kOneWayStampHeader) sum += crc32c(str_cat(header.name(), ":", header.value()));
    }
    return str_cat(object.lineage().has_origin() ? object.lineage().origin().etag() : etag_of(object), ".", sum);
}

bool has_same_tags(const pb::ObjectVersion& one, const pb::ObjectVersion& other) {
    return std::ranges::equal(one.tags(), other.tags(), [](const pb::NamedValue& left, const pb::NamedValue& right) {
        return left.name() == right.name() && left.value() == right.value();
    });
}

pb::Ancestry ancestry_of(const pb::ObjectVersion& version, uint64_t first_site) {
    pb::Ancestry ancestry = version.paired().ancestry();
    if (has_ancestry(version)) return ancestry;
    pb::SiteWrite& write = *ancestry.mutable_write();
    write.set_site(first_site);
    write.set_sequence(version.sequence());
    if (!version.marker() && write.etag().empty()) write.set_etag(fingerprint_of(version));
    pb::SiteWrite& earlier = *ancestry.add_seen();
    earlier.set_site(first_site);
    earlier.set_sequence(version.sequence() - 1);
    return ancestry;
}

void keep_fingerprint(pb::ObjectVersion* version) {
    if (has_ancestry(*version) || version->marker()) return;
    version->mutable_paired()->mutable_ancestry()->mutable_write()->set_etag(fingerprint_of(*version));
}

bool is_valid_arrival(const pb::PairStep::Arrival& arrival) {
    const pb::PairedVersion& version = arrival.version();
    return is_valid_ancestry(version.ancestry()) && (!version.has_tags() || is_valid_ancestry(version.tags())) &&
           !version.has_lost() && (arrival.etag().empty() || arrival.etag().size() == kArrivalEtagBytes);
}

}  // namespace sandstore
