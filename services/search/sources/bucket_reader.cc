#include "services/search/sources/bucket_reader.h"

#include <algorithm>

#include "runtime/crc32c.h"
#include "runtime/text.h"
#include "services/objects/blobs.h"

namespace sandstore::search {
namespace {

constexpr size_t kObjectQueriesAtOnce = 32;
constexpr size_t kChangedObjectsMax = 50'000;  // Of one poll. More count as a loss.
// The Router keeps retrying a query whose rows have just been split, which cannot succeed.
constexpr uint64_t kRangePollTimeoutUs = 3'000'000;
constexpr std::string_view kUserMetadata = "x-amz-meta-";

SourceEntry object_entry(const s3::Bucket& bucket, std::string key, const pb::ObjectVersion& object) {
    std::string tags;
    for (const pb::NamedValue& tag : object.tags()) tags += tag.SerializeAsString();
    SourceEntry entry;
    entry.key = std::move(key);
    entry.stamp = str_cat(bucket.settings.id(), " ", object.sequence(), " ", object.modified_us(), " ", object.size(),
                          " ", crc32c(tags));
    entry.attributes.set_size(object.size());
    entry.attributes.set_modify_time_us(object.modified_us());
    return entry;
}

// Returns false if the group has no rows of the prefix.
bool rows_of_prefix(const pb::Group& group, const std::string& prefix, pb::KeyRange* rows) {
    const std::string end = behind_prefix(prefix);
    const std::string& to = group.range().to();
    rows->set_from(std::max(group.range().from(), row_of(prefix)));
    rows->set_to(to.empty() || (!end.empty() && end < to) ? end : to);
    return group.gone_at_us() == 0 && (rows->to().empty() || rows->from() < rows->to());
}

}  // namespace

Task<s3::BucketPointer> find_source_bucket(s3::ObjectStore& store, std::string name) {
    try {
        s3::BucketPointer bucket = co_await store.buckets().find(std::move(name));
        if (!bucket->is_directory()) co_return bucket;  // An index of a bucket would not check file permissions.
    } catch (const cluster::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    co_return nullptr;
}

// --- Changes

Task<SourceChanges> BucketReader::poll() {
    cluster::Router& router = store_.router();
    s3::BucketPointer bucket = co_await find_source_bucket(store_, name_);
    std::vector<pb::Group> groups;
    if (bucket) groups = co_await router.groups(bucket->table());
    SourceChanges changes;
    Versions versions;
    for (size_t next = 0; next < groups.size();) {
        std::vector<Task<>> polls;
        while (next < groups.size() && polls.size() < kObjectQueriesAtOnce)
            polls.push_back(poll_range(bucket->table(), std::move(groups[next++]), &versions, &changes));
        const Deadline deadline(router, kRangePollTimeoutUs);
        const bool is_in_time = co_await ends_before(deadline, when_all(std::move(polls)));
        if (!is_in_time)
            cluster::fail(cluster::kUnavailable, str_cat("a key range of bucket ", name_, " does not respond"));
    }
    if (!versions_ || versions_->size() != versions.size()) changes.is_lost = true;
    versions_ = std::move(versions);
    bucket_ = std::move(bucket);
    co_return changes;
}

// It asks for the newest version first, because a watch would wait if there were no change.
Task<> BucketReader::poll_range(std::string table, pb::Group group, Versions* versions, SourceChanges* changes) {
    pb::KeyRange rows;
    if (!rows_of_prefix(group, prefix_, &rows)) co_return;
    const std::string history =
        str_cat(table, " ", group.id(), " ", group.recovered_at(), " ", rows.SerializeAsString());
    Message request;
    pb::ReadRows& probe = *request->mutable_query()->mutable_read_rows();
    *probe.mutable_range() = rows;
    probe.set_limit(1);
    probe.set_keys_only(true);
    const Message probed = co_await store_.router().ask_table(table, rows.from(), std::move(request));
    const uint64_t newest = probed->query_result().rows().version();
    (*versions)[history] = newest;
    if (!versions_ || !versions_->contains(history) || versions_->at(history) > newest) changes->is_lost = true;
    for (uint64_t version = changes->is_lost ? newest : versions_->at(history); version < newest;) {
        Message watch;
        *watch->mutable_query()->mutable_watch_rows()->mutable_range() = rows;
        watch->mutable_query()->mutable_watch_rows()->set_after_version(version);
        const Message reply = co_await store_.router().ask_table(table, rows.from(), std::move(watch));
        const pb::RowChanges& found = reply->query_result().row_changes();
        if (found.lost() || found.version() <= version || changes->keys.size() > kChangedObjectsMax) {
            changes->is_lost = true;
            break;
        }
        for (const pb::RowChanges::Change& change : found.changes()) {
            const std::string& row = change.row().key();
            // Later changes are left to the next poll.
            if (change.row().version() <= newest && kind_of(row) == RowKind::kCurrent)
                changes->keys.push_back(object_key_of(row));
        }
        version = found.version();
    }
}

// --- Entries

Task<SourcePage> BucketReader::list(std::string /*below*/, std::string after, size_t limit) {
    SourcePage page;
    const s3::BucketPointer bucket = bucket_;
    if (!bucket) co_return page;
    s3::ObjectStore::List listing;
    listing.set_prefix(prefix_);
    listing.set_limit(limit);
    listing.set_with_tags(true);
    std::string from = after.empty() ? row_of(prefix_) : behind_home(row_of(after));
    const pb::ObjectsRead found = co_await store_.list(bucket, std::move(from), std::move(listing));
    for (const pb::ObjectEntry& entry : found.entries())
        page.entries.push_back(object_entry(*bucket, entry.key(), entry.object()));
    if (!found.next().empty() && !page.entries.empty()) page.last = page.entries.back().key;
    co_return page;
}

Task<std::optional<pb::ObjectVersion>> BucketReader::current_version(s3::BucketPointer bucket, std::string key,
                                                                     bool with_data) {
    if (!bucket) co_return std::nullopt;
    pb::ObjectsRead found = co_await store_.get(*bucket, std::move(key), kCurrentVersion, with_data);
    if (found.refusal() != pb::REFUSAL_NONE || found.object().marker()) co_return std::nullopt;
    co_return std::move(*found.mutable_object());
}

Task<std::vector<SourceEntry>> BucketReader::look_up(std::vector<std::string> keys) {
    const s3::BucketPointer bucket = bucket_;
    std::vector<SourceEntry> entries;
    for (size_t first = 0; first < keys.size(); first += kObjectQueriesAtOnce) {
        std::vector<Task<std::optional<pb::ObjectVersion>>> pending;
        for (size_t at = first; at < std::min(keys.size(), first + kObjectQueriesAtOnce); ++at)
            pending.push_back(current_version(bucket, keys[at], false));
        for (size_t at = 0; at < pending.size(); ++at) {
            const std::optional<pb::ObjectVersion> object = co_await pending[at];
            if (object) entries.push_back(object_entry(*bucket, std::move(keys[first + at]), *object));
        }
    }
    co_return entries;
}

// --- Content

Task<> BucketReader::read(SourceItem* item) {
    const s3::BucketPointer bucket = bucket_;
    const std::optional<pb::ObjectVersion> object = co_await current_version(bucket, item->entry.key, true);
    if (!object) {
        item->state = SourceItem::State::kReplaced;
        co_return;
    }
    item->entry = object_entry(*bucket, item->entry.key, *object);
    item->owner = bucket->settings.creator();
    for (const pb::NamedValue& tag : object->tags()) item->tags.push_back(str_cat(tag.name(), "=", tag.value()));
    if (!object->key_check().empty()) {  // S3 reveals the headers, too, only to a client that has the key.
        item->state = SourceItem::State::kEncrypted;
        co_return;
    }
    item->etag = etag_of(*object);
    for (const pb::NamedValue& header : object->headers()) {
        if (header.name() == "content-type") item->content_type = header.value();
        if (header.name().starts_with(kUserMetadata))
            item->metadata.push_back(str_cat(header.name().substr(kUserMetadata.size()), "=", header.value()));
    }
    s3::BlobReader reader(store_, bucket, *object, 0, std::min(object->size(), item->bytes_max));
    while (!reader.is_done()) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        item->content.append(piece.bytes);
    }
    item->state = SourceItem::State::kRead;
}

}  // namespace sandstore::search
