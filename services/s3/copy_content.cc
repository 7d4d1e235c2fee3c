#include "services/s3/copy_content.h"

#include <deque>

#include "runtime/io_pool.h"
#include "services/objects/blob_registration.h"
#include "services/objects/shared_blob.h"
#include "services/s3/long_operation.h"

namespace sandstore::s3 {
namespace {

// A range keeps whole chunks alive, so a short one is cheaper to rewrite.
constexpr uint64_t kSharedRangeBytesMin = 1 << 20;
// On AWS the copy of a multipart object has one part and an MD5 as its ETag. A larger object than this keeps its parts
// and its ETag instead, because computing the MD5 takes seconds per GiB.
constexpr uint64_t kRehashedBytesMax = 64 << 20;
constexpr size_t kPartsSharedInFlightMax = 64;

class SharedCopy {
 public:
    SharedCopy(Call& call, const CopySource& source, CopyRange range, pb::ChecksumKind kind)
        : call_(call), source_(source), object_(source.object), range_(range), kind_(kind) {}

    // Returns false, without changing `step`, if the bytes have to be rewritten.
    Task<bool> attach(pb::ChangeObject* step) {
        if (!is_possible()) co_return false;
        co_await register_blob_of(call_.store.router(), *source_.bucket, object_);
        rule_ = co_await read_sharing_rule(call_.store.router(), source_.bucket, call_.bucket);
        bool keeps_parts = step->has_put() && object_.parts_count() != 0 && object_.size() > kRehashedBytesMax &&
                           kind_ == object_.checksum_kind() && has_digests_of_parts();
        if (keeps_parts && step->put().version() == 0) {
            // A range that names versions also accepts a put with several blobs.
            const uint64_t version = co_await call_.store.name_version(call_.bucket, call_.request.key);
            keeps_parts = version != 0;
        }
        const Task<bool> attaching = keeps_parts ? attach_parts(step) : attach_one_blob(step);
        co_return co_await attaching;
    }

    void note_committed() {
        for (SharedBlob& blob : blobs_) blob.reservation().note_committed();
    }

 private:
    bool is_whole() const { return range_.length == object_.size(); }

    // A file has none unless it was uploaded through S3.
    bool has_digests_of_parts() const {
        return !object_.checksum().empty() && object_.parts_count() == static_cast<uint32_t>(object_.parts_size());
    }

    // Shares a range of the part that starts at `part_offset` in the object.
    Task<bool> share(SharedBlob& blob, const pb::ObjectPart& part, uint64_t part_offset, CopyRange within) {
        if (object_.has_file()) return blob.append(object_.file(), part_offset + within.offset, within.length);
        return blob.append(source_.bucket, part.blob(), within.offset, within.length);
    }

    bool is_possible() const {
        return object_.key_check().empty() && !customer_key(call_) && !object_.parts().empty() &&
               object_.data().empty() && range_.length != 0 && (is_whole() || range_.length >= kSharedRangeBytesMin) &&
               call_.acknowledge() != pb::ACKNOWLEDGE_ALL;
    }

    SharedBlob& add_blob() { return blobs_.emplace_back(call_.store, call_.bucket, call_.request.key, rule_); }

    Task<bool> attach_parts(pb::ChangeObject* step) {
        google::protobuf::RepeatedPtrField<pb::ObjectPart> parts = object_.parts();
        uint64_t offset = 0;
        for (int next = 0; next < parts.size();) {
            call_.exchange.demand_client();
            std::vector<Task<bool>> sharing;
            for (; next < parts.size() && sharing.size() < kPartsSharedInFlightMax; ++next) {
                pb::ObjectPart& part = parts[next];
                if (part.size() == 0) continue;
                SharedBlob& blob = add_blob();
                sharing.push_back(share(blob, part, offset, {0, part.size()}));
                offset += part.size();
                part.set_blob(blob.reservation().id());
            }
            bool are_shared = true;
            for (const Task<bool>& one : sharing) {
                const bool is_shared = co_await one;
                are_shared = are_shared && is_shared;
            }
            if (!are_shared) co_return false;
        }
        pb::ObjectVersion& made = *step->mutable_put()->mutable_object();
        *made.mutable_parts() = std::move(parts);
        made.set_parts_count(object_.parts_count());
        made.set_size(object_.size());
        made.set_etag(object_.etag());
        made.set_checksum_kind(object_.checksum_kind());
        made.set_checksum(object_.checksum());
        made.set_composite(object_.composite());
        co_return true;
    }

    Task<bool> attach_one_blob(pb::ChangeObject* step) {
        SharedBlob& blob = add_blob();
        const uint64_t end = range_.offset + range_.length;
        uint64_t begin = object_.bytes_before();
        for (const pb::ObjectPart& part : object_.parts()) {
            const uint64_t from = std::max(begin, range_.offset);
            const uint64_t to = std::min(begin + part.size(), end);
            if (from < to) {
                const CopyRange within{from - begin, to - from};
                const bool is_shared = co_await share(blob, part, begin, within);
                if (!is_shared) co_return false;
            }
            if (begin == range_.offset && part.size() == range_.length) use_digests(part.etag(), part.checksum());
            begin += part.size();
        }
        if (object_.bytes_before() > range_.offset || begin < end) co_return false;
        if (is_whole() && object_.parts_count() == 0) use_digests(object_.etag(), object_.checksum());
        if (etag_.empty()) co_await compute_digests(blob.reservation());
        pb::ObjectPart* part = nullptr;
        if (step->has_put()) {
            pb::ObjectVersion& made = *step->mutable_put()->mutable_object();
            made.set_size(range_.length);
            made.set_etag(etag_);
            made.set_checksum_kind(kind_);
            made.set_checksum(checksum_);
            part = made.add_parts();
        } else {
            part = step->mutable_put_part()->mutable_part();
            part->set_etag(etag_);
            part->set_checksum(checksum_);
        }
        part->set_size(range_.length);
        part->set_blob(blob.reservation().id());
        co_return true;
    }

    void use_digests(const std::string& etag, const std::string& checksum) {
        if (etag.empty() || checksum.empty() || kind_ != object_.checksum_kind()) return;
        etag_ = etag;
        checksum_ = checksum;
    }

    Task<> compute_digests(BlobReservation& reservation) {
        const Fields none;
        ContentCheck check(none, kind_);
        BlobReader reader(call_.store, source_.bucket, object_, range_.offset, range_.length);
        while (!reader.is_done()) {
            const BlobReader::Piece piece = co_await reader.next();
            call_.exchange.demand_client();
            co_await reservation.keep();
            for (size_t at = 0; at < piece.bytes.size(); at += IoJob::bytes_max()) {
                const Payload slice = piece.bytes.slice(at, IoJob::bytes_max());
                const std::function<void()> hash = [&] {
                    for (const Payload::Piece& bytes : slice.pieces()) check.add(bytes.bytes);
                };
                co_await run_byte_work(slice.size(), hash);
            }
        }
        check.finish(none);
        etag_ = check.md5();
        kind_ = check.kept_kind();
        checksum_ = check.kept();
    }

    Call& call_;
    const CopySource& source_;
    const pb::ObjectVersion& object_;
    const CopyRange range_;
    pb::ChecksumKind kind_;
    SharingRule rule_;
    std::deque<SharedBlob> blobs_;
    std::string etag_;
    std::string checksum_;
};

Task<std::optional<pb::ObjectChanged>> copy_by_sharing(Call& call, const CopySource& source, CopyRange range,
                                                       pb::ChecksumKind kind, pb::ChangeObject* step) {
    SharedCopy copy(call, source, range, kind);
    const bool is_shared = co_await copy.attach(step);
    if (!is_shared) co_return std::nullopt;
    call.exchange.demand_client();  // A client that has given up may have written something newer since.
    const pb::ObjectChanged changed = co_await commit_long_operation(call, step);
    demand(changed.refusal());
    copy.note_committed();
    co_return changed;
}

}  // namespace

Task<pb::ObjectChanged> copy_content(Call& call, const CopySource& source, CopyRange range, pb::ChecksumKind kind,
                                     pb::ChangeObject* step) {
    if (range.length > put_bytes_max(call))
        fail(kInvalidRequest, "The copy source is larger than 5 GiB. Use a multipart copy (UploadPartCopy).");
    if (step->has_put()) co_await name_new_version(call, step);
    const std::optional<pb::ObjectChanged> shared = co_await copy_by_sharing(call, source, range, kind, step);
    if (shared) co_return *shared;

    const Fields no_claims;
    Intake intake(call, no_claims, kind);
    co_await intake.add_copy(source, range.offset, range.length);
    BlobWriter& writer = intake.finish(step);
    co_await writer.attach(step);
    pb::ObjectChanged changed = co_await commit_long_operation(call, step);
    if (changed.refusal() == pb::REFUSAL_INLINE_FULL) {
        co_await writer.move_to_blob(step);
        changed = co_await commit_long_operation(call, step);
    }
    demand(changed.refusal());
    writer.note_committed();
    co_return changed;
}

}  // namespace sandstore::s3
