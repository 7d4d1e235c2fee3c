#include "services/feed/jobs/site_comparer.h"

#include "actors/objects/file_ownership.h"
#include "actors/objects/lineage.h"
#include "actors/objects/object_headers.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/objects/blobs.h"
#include "services/objects/file_version.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kComparedBytesPerTurn = 1 << 20;

std::set<std::string_view> tags_in(std::string_view tagging) {
    const std::vector<std::string_view> tags = s3::list_in(tagging, "&");
    return {tags.begin(), tags.end()};
}

}  // namespace

SiteComparer::SiteComparer(Site& site, const std::string& name, const ReplicationRule& rule, RemoteBucket& target)
    : site_(site), rule_(rule), target_(target), source_(source_of(rule)), verified_(site, name) {}

// --- Listings

Task<ListedPage> SiteComparer::list_source(std::string below, std::string after) {
    s3::ObjectStore::List listing;
    listing.set_prefix(rule_.prefix + below);
    listing.set_limit(journal::kPageRecords);
    listing.set_with_skipped(rule_.is_directory());
    ListedPage page;
    const std::string from = after.empty() ? "" : behind_home(row_of(rule_.prefix + after));
    const pb::ObjectsRead found = co_await site_.store.list(source_, from, listing);
    page.skipped.assign(found.skipped().begin(), found.skipped().end());
    std::string last = page.skipped.empty() ? "" : page.skipped.back().path();
    for (const pb::ObjectEntry& entry : found.entries()) {
        const std::string key = entry.key().substr(rule_.prefix.size());
        const pb::ObjectVersion& object = entry.object();
        if (is_replicated(rule_, key) && !is_spare_key(key))
            page.keys[key].source = {object.size(), etag_of(object), object.modified_us()};
        last = std::max(last, key);
    }
    if (!found.next().empty()) page.last = last;
    co_return page;
}

Task<ListedPage> SiteComparer::list_both(std::string after) {
    const RemoteBucket::Page remote = co_await target_.list("", after);
    ListedPage page = co_await list_source("", after);
    if (remote.last && (!page.last || remote.last < page.last)) page.last = remote.last;
    for (const auto& [key, object] : remote.objects) {
        if (is_replicated(rule_, key)) page.keys[key].target = object;
    }
    if (page.last) page.keys.erase(page.keys.upper_bound(*page.last), page.keys.end());
    std::erase_if(page.skipped, [&](const pb::ObjectsRead::Skipped& name) {
        return name.path() <= after || (page.last && name.path() > page.last);
    });
    co_return page;
}

// --- Objects

Task<std::optional<SourceObject>> SiteComparer::read_source(std::string key) {
    if (is_spare_key(key)) co_return std::nullopt;
    pb::ReadObjects query;
    query.set_key(key);
    query.mutable_get()->set_with_ownership(true);
    try {
        const Task<pb::ObjectsRead> reading =
            rule_.is_directory()
                ? site_.store.directories().read(source_->settings.directory(), std::nullopt, query, nullptr)
                : site_.store.get(*source_, rule_.prefix + key, kCurrentVersion, true);
        pb::ObjectsRead found = co_await reading;
        if (found.refusal() == pb::REFUSAL_NONE && !found.object().marker())
            co_return SourceObject(key, std::move(*found.mutable_object()));
    } catch (const cluster::Error& error) {
        if (error.code.name != "InvalidObjectName") throw;  // A key of the target that cannot be a path.
    }
    co_return std::nullopt;
}

Task<std::optional<Replica>> SiteComparer::read_target(std::string key) {
    std::optional<Replica> replica = co_await target_.head(std::move(key));
    if (replica) co_await verified_.apply_to(&*replica);
    co_return replica;
}

Task<KeyState> SiteComparer::read_both(std::string key) {
    KeyState state;
    state.replica = co_await read_target(key);
    state.object = co_await read_source(key);
    co_return state;
}

Task<std::optional<pb::Attributes>> SiteComparer::find_moved_file(const Replica& replica,
                                                                  const SourceObject& successor) {
    const uint64_t inode = replica.stamp.inode;
    if (!rule_.is_directory() || inode == 0 || inode == successor.version.file().inode()) co_return std::nullopt;
    Message request;
    request->mutable_query()->mutable_stat()->mutable_at()->set_inode(inode);
    const Message reply = co_await site_.router.ask_group(pb::Group::default_instance(), std::move(request));
    const pb::StatusCode code = cluster::status_of(reply).code();
    if (code == pb::STATUS_ENOENT || code == pb::STATUS_ESTALE) co_return std::nullopt;
    if (code != pb::STATUS_OK)
        throw std::runtime_error("cannot look up the replica's file: " + pb::StatusCode_Name(code));
    const pb::Attributes& file = reply->query_result().attributes();
    if (file.links() == 0) co_return std::nullopt;
    co_return file;
}

Task<ObjectDifference> SiteComparer::compare(const SourceObject& object, const Replica& replica,
                                             uint64_t read_bytes_max) {
    ObjectDifference difference;
    const std::string_view ownership = replica.header(kOwnershipHeader);
    const bool is_stamp_current = object.is_source_of(replica);
    if (!is_stamp_current || !replica.stamp.is_proven) {
        std::optional<bool> is_same = co_await compare_data(object, replica, 0);
        difference.has_read_data = !is_same.has_value();
        if (difference.has_read_data) {
            // A source that changes while it is read must not make its replica look rewritten.
            const Task<std::optional<bool>> reading = is_stamp_current ? compare_data(object, replica, read_bytes_max)
                                                                       : has_same_data(object, replica, read_bytes_max);
            is_same = co_await reading;
        }
        if (is_same == false && is_stamp_current) {
            difference.kind = ObjectDifference::Kind::kData;
            difference.is_rewritten = difference.is_target_newer = true;
            co_return difference;
        }
        if (is_same == true && !is_stamp_current && object.is_replica_of(replica) && !object.version.has_file())
            co_return difference;
        if (is_same != true) {
            difference.kind = is_same.has_value() ? ObjectDifference::Kind::kData : ObjectDifference::Kind::kUnknown;
        } else if (!is_stamp_current && replica.stamp.generation == rule_.generation) {
            difference.kind = ObjectDifference::Kind::kMetadata;  // At least its stamp is outdated.
        } else if (!is_stamp_current) {
            co_await compare_metadata(object, replica, &difference);
        }
    }
    // An original file needs no header: it has its owner already.
    const bool may_be_original = ownership.empty() && !object.stamp.rule.empty() &&
                                 (!object.version.has_file() || object.version.file().is_as_uploaded());
    if (!object.ownership.empty() && ownership != object.ownership && !may_be_original) {
        difference.kind = std::max(difference.kind, ObjectDifference::Kind::kMetadata);
    }
    if (difference.kind == ObjectDifference::Kind::kNone || replica.stamp.generation == rule_.generation)
        co_return difference;
    co_await compare_age(object, replica, &difference);
    co_return difference;
}

Task<> SiteComparer::compare_age(const SourceObject& object, const Replica& replica, ObjectDifference* difference) {
    using Ancestor = ObjectDifference::Ancestor;
    // A replica is as old as its original, and a restored file as old as its modification time.
    const uint64_t source_us = object.data.file_time_us.value_or(
        object.stamp.rule.empty() ? object.version.modified_us() : object.stamp.changed_us);
    if (replica.stamp.rule.empty()) {
        difference->is_written_later = co_await is_written_after(replica, source_us);
    } else {
        const uint64_t target_us = replica.data.file_time_us.value_or(replica.stamp.changed_us);
        const bool is_doubtful = target_us == source_us && difference->kind != ObjectDifference::Kind::kMetadata;
        difference->is_written_later = target_us > source_us || is_doubtful;
    }
    // Without a lineage: the source's object was rewritten with its stamp, and the target still has the original.
    const bool source_follows = object.has_seen(replica) ||
                                (difference->kind == ObjectDifference::Kind::kData && object.is_replica_of(replica));
    const bool target_follows = replica.is_cleared() && has_seen(replica.lineage, object.write());
    if (target_follows) {
        difference->ancestor = Ancestor::kSource;
        // Whatever differs is the client's choice, also a header that it has removed.
        difference->loses_metadata |= difference->kind == ObjectDifference::Kind::kMetadata;
    } else if (source_follows) {
        difference->ancestor = Ancestor::kTarget;
    }
    // The sequences of a key rise also while a clock is set back. A lower one is that of a restored object.
    const bool is_source_restored = replica.lineage.has_origin() && !object.version.has_file() &&
                                    !object.version.lineage().has_origin() &&
                                    replica.lineage.origin().sequence() > object.version.sequence();
    difference->is_target_newer = difference->ancestor == Ancestor::kUnknown
                                      ? difference->is_written_later || is_source_restored
                                      : difference->ancestor == Ancestor::kSource;
}

// Last-Modified has whole seconds, but some listings have milliseconds.
Task<bool> SiteComparer::is_written_after(const Replica& replica, uint64_t time_us) {
    if (const auto exact_us = s3::whole_number(replica.header(s3::kChangeTimeHeader))) co_return *exact_us > time_us;
    if (replica.written_us != s3::whole_seconds(time_us)) co_return replica.written_us > time_us;
    const RemoteBucket::Page page = co_await target_.list(replica.key, "");
    const auto listed = page.objects.find(replica.key);
    co_return listed == page.objects.end() || listed->second.modified_us == replica.written_us ||
        listed->second.modified_us > time_us;
}

Task<> SiteComparer::compare_metadata(const SourceObject& object, const Replica& replica,
                                      ObjectDifference* difference) {
    const auto note = [difference](bool differs, bool is_lost) {
        if (differs) difference->kind = ObjectDifference::Kind::kMetadata;
        if (differs && is_lost) difference->loses_metadata = true;
    };
    // Services and copy tools make up content types.
    for (const auto& [name, value] : object.headers) {
        if (name != kTaggingHeader)
            note(replica.header(name) != value, replica.headers.contains(name) && name != "content-type");
    }
    for (const auto& [name, value] : replica.headers) {
        if (is_stored_header(name) && name != kStampHeader && name != kOwnershipHeader && name != "content-type")
            note(!object.headers.contains(name), false);
    }
    const std::string_view wanted = value_in(object.headers, kTaggingHeader);
    std::string tagging;
    if (!wanted.empty() || replica.headers.contains("x-amz-tagging-count"))
        tagging = co_await target_.tags(replica.key);
    note(tags_in(tagging) != tags_in(wanted), !tagging.empty());
}

// --- Data

Task<std::optional<bool>> SiteComparer::has_same_data(const SourceObject& object, const Replica& replica,
                                                      uint64_t read_bytes_max) {
    try {
        co_return co_await compare_data(object, replica, read_bytes_max);
    } catch (const cluster::Error& error) {
        if (error.code != s3::kObjectChanged) throw;
    }
    co_return false;
}

Task<std::optional<bool>> SiteComparer::compare_data(const SourceObject& object, const Replica& replica,
                                                     uint64_t read_bytes_max) {
    const uint64_t size = object.data.size;
    if (size != replica.data.size) co_return false;
    const std::string own_etag = etag_of(object.version);
    if (size == 0 || own_etag == replica.etag || own_etag == replica.equal_source_etag) co_return true;
    if (object.stamp.is_proven && object.is_replica_of(replica)) co_return true;
    if (!object.data.md5.empty() && !replica.data.md5.empty()) co_return false;
    if (size > read_bytes_max) co_return std::nullopt;
    // Hashing the source is cheaper than a download.
    const bool is_etag_stamped = replica.stamp.is_proven && !replica.stamp.etag_field.empty();
    const bool in_parts = has_replica_part_count(replica.etag, size) || (is_etag_stamped && size > kReplicaPartBytes);
    if (in_parts || is_etag_stamped || !md5_in(replica.etag).empty()) {
        const std::string etag = co_await compute_etag(object, in_parts);
        if (etag == replica.etag) co_return true;
        if (is_etag_stamped ? !replica.stamp.names_etag(etag) : !replica.data.md5.empty()) co_return false;
    }
    const bool is_same = co_await has_same_bytes(object, replica);
    co_return is_same;
}

Task<std::string> SiteComparer::multipart_etag(const SourceObject& object) {
    const pb::ObjectVersion& version = object.version;
    const uint64_t part_bytes = part_bytes_for(version.size());
    const auto is_whole = [part_bytes](const pb::ObjectPart& part) { return part.size() == part_bytes; };
    if (has_replica_part_count(etag_of(version), version.size()) &&
        std::cmp_equal(version.parts_size(), version.parts_count()) &&
        std::all_of(version.parts().begin(), version.parts().end() - 1, is_whole))
        co_return etag_of(version);
    co_return co_await compute_etag(object, true);
}

Task<std::string> SiteComparer::compute_md5(const SourceObject& object) {
    if (!object.version.key_check().empty()) co_return "";  // Only its client can decrypt it.
    try {
        co_return co_await compute_etag(object, false);
    } catch (const cluster::Error&) {
        co_return "";
    }
}

Task<std::string> SiteComparer::compute_etag(const SourceObject& object, bool in_parts) {
    const uint64_t size = object.data.size, part_bytes = in_parts ? part_bytes_for(size) : size;
    s3::Hash part, whole;
    uint64_t parts = 0;
    for (uint64_t offset = 0; offset < size; offset += part_bytes, ++parts) {
        s3::BlobReader reader(site_.store, source_, object.version, offset, std::min(part_bytes, size - offset));
        while (!reader.is_done()) {
            const s3::BlobReader::Piece piece = co_await reader.next();
            const Payload bytes = piece.bytes.flat();
            for (size_t at = 0; at < bytes.size(); at += kComparedBytesPerTurn) {
                part.add(bytes.flat_view().substr(at, kComparedBytesPerTurn));
                co_await site_.router.sleep(0);
            }
        }
        if (in_parts) whole.add(part.finish());
    }
    co_return in_parts ? str_cat(to_hex(whole.finish()), "-", parts) : to_hex(part.finish());
}

Task<bool> SiteComparer::has_same_bytes(const SourceObject& object, const Replica& replica) {
    uint64_t offset = 0;
    for (s3::BlobReader reader(site_.store, source_, object.version, 0, object.data.size); !reader.is_done();) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        const Payload bytes = piece.bytes.flat();
        for (size_t at = 0; at < bytes.size(); at += kComparedBytesPerTurn) {
            const std::string_view ours = bytes.flat_view().substr(at, kComparedBytesPerTurn);
            const std::string theirs = co_await target_.read(replica, offset, ours.size());
            if (theirs != ours) co_return false;
            offset += ours.size();
        }
    }
    co_return true;
}

}  // namespace sandstore::feed
