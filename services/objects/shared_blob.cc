#include "services/objects/shared_blob.h"

#include <algorithm>

#include "actors/fs/limits.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kSharedInlineBytesMax = kCommandBytesMax / 4;  // In one command.

Task<Message> stat_blob_directory(Router& router, const Bucket& bucket) {
    Message question;
    question->mutable_query()->mutable_stat()->mutable_at()->set_path(blob_directory(bucket.table()));
    return router.ask_root(std::move(question), pb::STATUS_ENOENT);
}

// Cuts the extent, which must overlap the range, down to it.
void clip_extent(uint64_t from, uint64_t to, pb::Extent* extent) {
    const uint64_t skipped = from - std::min(from, extent->offset());
    const uint64_t length = std::min(to, extent->offset() + extent->length()) - extent->offset() - skipped;
    extent->set_offset(extent->offset() + skipped);
    extent->set_length(length);
    extent->set_chunk_offset(extent->chunk_offset() + skipped);
    if (!extent->data().empty()) extent->set_data(extent->data().substr(skipped, length));
}

}  // namespace

Task<SharingRule> read_sharing_rule(Router& router, BucketPointer from, BucketPointer to) {
    if (from->is_directory() || to->is_directory()) co_return SharingRule{.accepts_all = true};
    Message question;
    question->mutable_query()->mutable_copies_at()->mutable_at()->set_path(blob_directory(to->table()));
    const Task<Message> copies = router.ask_root(std::move(question));
    SharingRule rule;
    rule.accepts_stripes = from->table() == to->table();
    if (!rule.accepts_stripes) {
        // Both directories have the same parent, so they inherit the same scheme if they set none.
        const Task<Message> reading_source = stat_blob_directory(router, *from);
        const Message target = co_await stat_blob_directory(router, *to);
        const Message source = co_await reading_source;
        const pb::Coding& wanted = target->query_result().attributes().coding();
        const pb::Coding& found = source->query_result().attributes().coding();
        rule.accepts_stripes = wanted.data() == found.data() && wanted.parity() == found.parity();
    }
    const Message reply = co_await copies;
    rule.copies = reply->query_result().copies();
    co_return rule;
}

SharedBlob::SharedBlob(ObjectStore& store, BucketPointer bucket, std::string key, SharingRule rule)
    : store_(store), bucket_(bucket), rule_(rule), reservation_(store, std::move(bucket), std::move(key)) {}

bool SharedBlob::add_extent(pb::Extent extent, pb::CommitExtents* commit) {
    if (extent.data().empty()) {
        const pb::ChunkPlace& chunk = extent.chunk();
        const bool fits = chunk.has_stripe() ? rule_.accepts_stripes : chunk.copies() == rule_.copies;
        if (!fits && !rule_.accepts_all) return false;
        extent.mutable_chunk()->clear_stripe();
    } else {
        extent.clear_chunk();
        extent.clear_chunk_offset();
        extent.clear_chunk_length();
    }
    extent.set_offset(size_);
    size_ += extent.length();
    *commit->add_extents() = std::move(extent);
    return true;
}

// A chunk that was collected since its extent was read is refused with ESTALE, so no reference can dangle.
Task<bool> SharedBlob::commit_extents(pb::CommitExtents commit) {
    co_await reservation_.keep();
    commit.mutable_at()->set_path(reservation_.path());
    if (!std::exchange(has_file_, true)) {
        commit.set_create(true);
        commit.set_mode(kBlobMode);
    }
    Message request;
    *request->mutable_mutation()->mutable_commit_extents() = std::move(commit);
    std::exception_ptr failure;
    try {
        const Message reply = co_await store_.router().ask_root(std::move(request), pb::STATUS_ESTALE);
        co_return status_of(reply).code() == pb::STATUS_OK;
    } catch (const Error& error) {
        if (error.code != kInternalError) throw;
        failure = std::current_exception();
    }
    co_await store_.buckets().reread(bucket_);  // Throws NoSuchBucket if that is the reason.
    std::rethrow_exception(failure);
}

Task<bool> SharedBlob::append(const BucketPointer& from, std::string_view blob, uint64_t offset, uint64_t length) {
    return append_extents(blob_path(from->table(), blob), nullptr, offset, length);
}

Task<bool> SharedBlob::append(const pb::ObjectFile& file, uint64_t offset, uint64_t length) {
    FileVersion version(store_.router(), file);
    co_return co_await append_extents("", &version, offset, length);
}

Task<bool> SharedBlob::append_extents(std::string path, FileVersion* file, uint64_t offset, uint64_t length) {
    const pb::StatusCode gone = file != nullptr ? pb::STATUS_ESTALE : pb::STATUS_ENOENT;
    const uint64_t end = offset + length;
    while (offset < end) {
        Message question;
        pb::ReadExtents& wanted = *question->mutable_query()->mutable_read_extents();
        wanted.mutable_at()->set_path(path);
        if (file != nullptr) file->address(&wanted);
        wanted.set_offset(offset);
        wanted.set_length(end - offset);
        const Message reply = co_await store_.router().ask_root(std::move(question), gone);
        bool is_read = status_of(reply).code() == pb::STATUS_OK;
        if (is_read && file != nullptr) is_read = co_await file->has_given(reply->query_result().attributes());
        if (!is_read) co_return false;
        pb::CommitExtents commit;
        size_t inline_bytes = 0;
        for (pb::Extent extent : reply->query_result().extents()) {
            if (commit.extents_size() == kExtentsPerCommandMax || inline_bytes > kSharedInlineBytesMax) break;
            if (offset == end || extent.offset() > offset) break;
            clip_extent(offset, end, &extent);
            offset += extent.length();
            inline_bytes += extent.data().size();
            if (!add_extent(std::move(extent), &commit)) co_return false;
        }
        if (commit.extents().empty()) co_return false;
        const bool is_committed = co_await commit_extents(std::move(commit));
        if (!is_committed) co_return false;
    }
    co_return true;
}

}  // namespace sandstore::s3
