#include "services/search/sources/bucket_reader.h"

#include <algorithm>

#include "runtime/crc32c.h"
#include "runtime/text.h"
#include "services/feed/journal_client.h"
#include "services/objects/blobs.h"

namespace sandstore::search {
namespace {

constexpr size_t kObjectQueriesAtOnce = 32;
constexpr size_t kChangedObjectsMax = 50'000;  // Of one poll. More count as a loss.
// The Router keeps retrying a query whose rows have just been split, which cannot succeed.
constexpr uint64_t kRangePollTimeoutUs = 3'000'000;
constexpr std::string_view kUserMetadata = "x-amz-meta-";

SourceEntry object_entry(const s3::Bucket& bucket, std::string key, const pb::ObjectVersion& object) {
    SourceEntry entry;
    entry.key = std::move(key);
    entry.stamp = object_stamp(bucket, object);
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

std::string object_stamp(const s3::Bucket& bucket, const pb::ObjectVersion& object) {
    std::string tags;
    for (const pb::NamedValue& tag : object.tags()) tags += tag.SerializeAsString();
    return str_cat(bucket.settings.id(), " ", object.sequence(), " ", object.modified_us(), " ", object.size(), " ",
                   crc32c(tags));
}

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

// A split or a merge makes a range unavailable for a moment.
Task<SourceChanges> BucketReader::poll() {
    constexpr uint64_t kFirstPauseUs = 20'000, kLongestPauseUs = 200'000;
    for (Backoff backoff(Deadline(store_.router(), kRangePollTimeoutUs), kFirstPauseUs, kLongestPauseUs);;) {
        try {
            co_await poll_ranges();
            co_return std::exchange(changes_, {});
        } catch (const cluster::Error& error) {
            if (error.code != cluster::kUnavailable || backoff.deadline.has_passed()) throw;
        }
        co_await backoff.pause();
    }
}

Task<> BucketReader::poll_ranges() {
    cluster::Router& router = store_.router();
    s3::BucketPointer bucket = co_await find_source_bucket(store_, name_);
    std::vector<pb::Group> groups;
    if (bucket) groups = co_await router.groups(bucket->table());
    const bool has_journal = co_await store_.directories().has_level(feature::kJournal);
    if (identity() != (bucket ? bucket->settings.id() : "")) changes_.is_lost = true;
    std::erase_if(groups, [](const pb::Group& group) { return group.gone_at_us() != 0; });
    std::map<uint32_t, uint64_t> before = std::exchange(positions_, {});
    for (const pb::Group& group : groups) positions_[group.id()] = before[group.id()];
    for (size_t next = 0; next < groups.size();) {
        std::vector<Task<>> polls;
        for (; next < groups.size() && polls.size() < kObjectQueriesAtOnce; ++next)
            polls.push_back(has_journal ? read_journal(bucket, groups[next]) : compare_version(bucket, groups[next]));
        const Deadline deadline(router, kRangePollTimeoutUs);
        const bool is_in_time = co_await ends_before(deadline, when_all(std::move(polls)));
        if (!is_in_time)
            cluster::fail(cluster::kUnavailable, str_cat("a key range of bucket ", name_, " does not respond"));
    }
    bucket_ = std::move(bucket);
}

// Records are acknowledged at once, because a job that takes over scans everything.
Task<> BucketReader::read_journal(s3::BucketPointer bucket, pb::Group group) {
    pb::KeyRange rows;
    if (!rows_of_prefix(group, prefix_, &rows)) co_return;
    feed::Feed source(*bucket, subscriber_, journal::kShortPatienceUs);
    source.terms.set_prefix(prefix_);
    source.terms.set_keys_only(true);
    const auto ask = [&](Message request) -> Task<pb::JournalPage> {
        Message reply = co_await store_.router().ask_group(group, std::move(request));
        pb::JournalPage page = feed::page_in(std::move(reply));
        if (page.range().to() != group.range().to()) cluster::fail(cluster::kUnavailable, "a key range is moving");
        co_return page;
    };
    uint64_t& acknowledged = positions_[group.id()];
    pb::JournalPage page = co_await ask(feed::journal_query(source, 0, journal::kPageRecords));
    const pb::Subscription first = page.subscription();
    const bool has_gap = !page.has_subscription() || first.gaps() != first.acknowledged_gaps();
    // A late acknowledgement of an earlier job may have trimmed records too.
    changes_.is_lost = changes_.is_lost || has_gap || (acknowledged != 0 && first.trimmed() > acknowledged);
    while (!changes_.is_lost) {
        for (const pb::JournalRecord& record : page.records()) changes_.keys.push_back(record.key());
        if (page.position() >= first.last()) break;
        page = co_await ask(feed::journal_query(source, page.position(), journal::kPageRecords));
        changes_.is_lost = changes_.is_lost || changes_.keys.size() > kChangedObjectsMax || !page.has_subscription();
    }
    acknowledged = first.last();
    if (!has_gap && first.last() == first.trimmed()) co_return;
    pb::ChangeJournal request = source.subscribe_request();
    if (page.has_subscription()) {
        request.mutable_acknowledge()->set_position(first.last());
        request.mutable_acknowledge()->set_gaps(first.gaps());
    }
    co_await ask(feed::journal_mutation(source, request));
}

// Until an upgrade is finalized there is no journal, and any change of a range calls for a scan.
Task<> BucketReader::compare_version(s3::BucketPointer bucket, pb::Group group) {
    Message request;
    pb::ReadRows& probe = *request->mutable_query()->mutable_read_rows();
    if (!rows_of_prefix(group, prefix_, probe.mutable_range())) co_return;
    probe.set_limit(1);
    probe.set_keys_only(true);
    const std::string row = probe.range().from();
    const Message probed = co_await store_.router().ask_table(bucket->table(), row, std::move(request));
    const uint64_t newest = probed->query_result().rows().version();
    if (std::exchange(positions_[group.id()], newest) != newest) changes_.is_lost = true;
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
    const uint64_t start = std::min(object->size(), item->offset);
    s3::BlobReader reader(store_, bucket, *object, start, std::min(object->size() - start, item->bytes_max));
    while (!reader.is_done()) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        item->content.append(piece.bytes);
    }
    item->state = SourceItem::State::kRead;
}

}  // namespace sandstore::search
