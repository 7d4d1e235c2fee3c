// Whole files through the blocking client: pieces of a few chunks, several under way. A file that fits into one piece
// is read and written in one step; for a longer one the cluster is told, by a lease (client/file_lease.h): a content
// that is read stays until it is read, and an upload has no name before it is complete.
#include <algorithm>
#include <cerrno>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "client/calls.h"
#include "client/client.h"
#include "client/file_lease.h"
#include "client/paced_transfer.h"
#include "client/piece_reader.h"
#include "client/settings.h"
#include "client/zeros.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kPieceBytes = 8ull << 20;
constexpr size_t kPiecesInFlight = 4;
constexpr uint64_t kPatienceUs =
    10'000;  // For the client's own affairs, before a silent source or a full sink is asked again.
constexpr uint64_t kReadLeaseTimeoutUs = 5'000'000;  // A cluster that takes no changes may be read all the same.

std::string_view without_prefix(std::string_view text, std::string_view prefix) {
    return text.substr(text.starts_with(prefix) ? prefix.size() : 0);
}

ClientStatus no_answer() {
    return ClientStatus(pb::STATUS_INTERNAL, "internal client error: the request was not completed");
}

// Whatever became of the pieces: they had no name yet.
ClientStatus nothing_changed(ClientStatus status) {
    if (status.reason == pb::Status::LOCAL_FILE) return status;
    status.changed_nothing = true;
    std::string_view why = status.message;
    for (const std::string_view prefix : {kNothingChanged, kOutcomeUnknown}) why = without_prefix(why, prefix);
    status.message = str_cat(kNothingChanged, why.empty() ? text_of(status.code) : std::string(why));
    return status;
}

// Empties the piece: 0, or an errno.
int hand_over(const ByteSink& sink, Payload bytes, const std::function<void()>& meanwhile) {
    while (!bytes.empty()) {
        const int64_t count = sink(bytes);
        if (count < 0 && count != -EAGAIN) return static_cast<int>(-count);
        if (count > 0) bytes = bytes.slice(static_cast<size_t>(count), bytes.size());
        if (count <= 0) meanwhile();
    }
    return 0;
}

// Passes a file to its sinks in order: the data ranges to `sink`, and what lies between them to `holes`.
class RangeDelivery {
 public:
    RangeDelivery(const std::vector<pb::FileRange>& ranges, const ByteSink& sink, const HoleSink& holes)
        : ranges_(ranges), sink_(sink), holes_(holes) {}

    // `bytes` start at `offset`, and no data before that is outstanding. Returns 0 or an errno.
    int deliver(uint64_t offset, const Payload& bytes, const std::function<void()>& meanwhile) {
        const uint64_t end = offset + bytes.size();
        for (; next_ < ranges_.size() && ranges_[next_].offset() < end; ++next_) {
            const uint64_t range_end = ranges_[next_].offset() + ranges_[next_].length();
            if (const int error = skip_to(ranges_[next_].offset()); error != 0) return error;
            const uint64_t length = std::min(range_end, end) - done_;
            if (const int error = hand_over(sink_, bytes.slice(done_ - offset, length), meanwhile); error != 0) {
                return error;
            }
            done_ += length;
            if (range_end > end) break;
        }
        return 0;
    }

    int skip_to(uint64_t offset) {
        if (offset <= done_) return 0;
        const int64_t result = holes_(offset - std::exchange(done_, offset));
        return result < 0 ? static_cast<int>(-result) : 0;
    }

    uint64_t done() const { return done_; }

 private:
    const std::vector<pb::FileRange>& ranges_;
    const ByteSink& sink_;
    const HoleSink& holes_;
    size_t next_ = 0;
    uint64_t done_ = 0;
};

ClientStatus truncated_during_read() {
    return ClientStatus(pb::STATUS_ESTALE, "the file was truncated during the read; read it again");
}

ClientStatus given_up() {
    return nothing_changed(ClientStatus(make_status(pb::STATUS_ESTALE, pb::Status::UPLOAD_EXPIRED, kUploadGivenUp)));
}

std::string directory_of(std::string_view path) {
    while (path.ends_with('/')) path.remove_suffix(1);
    const size_t slash = path.rfind('/');
    return std::string(slash == std::string_view::npos ? "" : path.substr(0, slash + 1));
}

// An upload to a cluster of feature level 0, which has no unnamed files: `fill` writes a hidden file beside `path`,
// which is then renamed into place.
Result<pb::Attributes> write_beside(Client& client, std::string_view path, std::optional<uint32_t> mode,
                                    const std::function<ClientStatus(uint64_t inode)>& fill) {
    if (!mode) {
        const Result<pb::Attributes> before = client.stat(path);
        mode = before.ok() ? before->mode() : 0644;
    }
    const std::string temporary = str_cat(directory_of(path), ".sandstore-upload-", random_seed_of_system());
    const Result<pb::Attributes> created = client.create_file(temporary, true, *mode);
    if (!created.ok()) return nothing_changed(created.status());
    ClientStatus status = fill(created->inode());
    status = status.ok() ? client.rename(temporary, path) : nothing_changed(status);
    if (status.ok()) return client.stat(path);
    (void)client.remove_file(temporary);
    return status;
}

}  // namespace

// A multiple of the chunk size, so that chunks are full, and what one ClientWrite may carry.
uint64_t Client::piece_bytes() const {
    const uint64_t chunk = options_.chunk_bytes_max == 0
                               ? kChunkBytesMax
                               : std::clamp(options_.chunk_bytes_max, kChunkBytesMin, kChunkBytesMax);
    return std::min<uint64_t>(std::max<uint64_t>(1, kPieceBytes / chunk), kChunksPerWriteMax / 2) * chunk;
}

// --- Writing ---------------------------------------------------------------------------------------------------------

Result<pb::Attributes> Client::write_file(std::string_view path, const ByteSource& source,
                                          const TransferProgress& progress, std::optional<uint32_t> mode,
                                          pb::Acknowledge acknowledge) {
    return write_sparse_file(path, source, nullptr, progress, mode, acknowledge);
}

Result<pb::Attributes> Client::write_sparse_file(std::string_view path, const ByteSource& source,
                                                 const HoleSource& holes, const TransferProgress& progress,
                                                 std::optional<uint32_t> mode, pb::Acknowledge acknowledge) {
    PieceReader reader(source, holes, piece_bytes());
    Result<FilePiece> first = reader.next([] {});
    if (!first.ok()) return first.status();
    // A single write cannot leave a hole at the end.
    const bool is_short = first->is_last && first->data_end() == first->end;
    if (is_short) {
        Result<pb::Attributes> written = write_short_file(path, *first, mode, acknowledge);
        const bool is_too_slow = !written.ok() && written.status().changed_nothing &&
                                 PacedTransfer::can_help(written.status(), first->bytes.size());
        if (!is_too_slow) return written;
    }
    return write_long_file(path, std::move(first).take(), reader, progress, mode, acknowledge);
}

// What fits into one write makes the file, or replaces its content, in one mutation.
Result<pb::Attributes> Client::write_short_file(std::string_view path, FilePiece piece, std::optional<uint32_t> mode,
                                                pb::Acknowledge acknowledge) {
    pb::ClientWrite write;
    write.mutable_at()->set_path(std::string(path));
    piece.fill_place(&write);
    write.set_truncate(true);
    write.set_create(true);
    if (mode) write.set_mode(*mode);
    write.set_acknowledge(acknowledge);
    const Result<pb::ClientWriteReply> reply = write_bytes(std::move(write), std::move(piece.bytes));
    if (!reply.ok()) return reply.status();
    return reply->attributes();
}

Result<pb::Attributes> Client::write_long_file(std::string_view path, FilePiece first, PieceReader& source,
                                               const TransferProgress& progress, std::optional<uint32_t> mode,
                                               pb::Acknowledge acknowledge) {
    if (ClientStatus status = check_place(path); !status.ok()) return status;
    FileLease upload(*this);
    pb::LeaseFile lease;
    lease.set_upload(true);
    lease.mutable_at()->set_path(std::string(path));  // Which says how many copies there shall be.
    if (const auto taken = upload.take(std::move(lease), 0); !taken.ok()) {
        if (!taken.status().has_reason(pb::Status::AT_LEVEL_0)) return nothing_changed(taken.status());
        return write_beside(*this, path, mode, [&](uint64_t inode) {
            upload.use_without_lease(inode);
            return write_pieces(path, upload, std::move(first), source, progress, acknowledge);
        });
    }
    if (ClientStatus status = write_pieces(path, upload, std::move(first), source, progress, acknowledge);
        !status.ok()) {
        const bool is_stale = status.code == pb::STATUS_ESTALE && status.reason != pb::Status::LOCAL_FILE;
        return is_stale && upload.has_ended() ? given_up() : nothing_changed(status);
    }
    pb::Mutation mutation;
    pb::PublishFile& publish = *mutation.mutable_publish_file();
    publish.set_lease_id(upload.id());
    publish.mutable_at()->set_path(std::string(path));
    if (mode) publish.set_mode(*mode);
    Result<pb::Attributes> published = mutate(std::move(mutation));
    if (published.ok()) upload.published();
    if (published.code() == pb::STATUS_ENOENT && upload.has_ended()) {
        return given_up();
    }
    return published;
}

// Tells before all the bytes are sent what would be told after it; the publishing decides.
ClientStatus Client::check_place(std::string_view path) {
    const Result<pb::Attributes> before = stat(path);
    if (before.ok()) return ClientStatus(before->type() == pb::FILE_TYPE_DIRECTORY ? pb::STATUS_EISDIR : pb::STATUS_OK);
    return before.code() == pb::STATUS_ENOENT ? stat(directory_of(path)).status() : before.status();
}

ClientStatus Client::write_pieces(std::string_view path, FileLease& upload, FilePiece first, PieceReader& source,
                                  const TransferProgress& progress, pb::Acknowledge acknowledge) {
    // Answers may come after this function has given up: what they touch is shared.
    struct Shared {
        size_t under_way = 0;
        uint64_t done_bytes = 0;
        ClientStatus failure;
        std::deque<FilePiece> too_slow;  // For the PacedTransfer.
    };
    const auto shared = std::make_shared<Shared>();
    const auto meanwhile = [this, &upload] {
        upload.keep();
        run_until([] { return false; }, kPatienceUs);
    };
    uint64_t read_end = 0;  // Of the pieces that the source has given, holes included.
    uint64_t data_end = 0;
    std::optional<FilePiece> piece = std::move(first);
    // Passes the piece and its length with holes to `use`, then reads the next one.
    const auto advance = [&](const auto& use) {
        data_end = std::max(data_end, piece->data_end());
        const uint64_t length = piece->end - std::exchange(read_end, piece->end);
        if (!piece->bytes.empty()) use(*piece, length);
        const bool is_last = piece->is_last;
        piece.reset();
        if (is_last || !shared->failure.ok()) return;
        Result<FilePiece> next = source.next(meanwhile);
        if (next.ok()) piece = std::move(next).take();
        if (!next.ok() && shared->failure.ok()) shared->failure = next.status();
    };
    const auto send = [&](const FilePiece& sent, uint64_t length) {
        pb::ClientWrite write;
        write.mutable_at()->set_inode(upload.inode());
        write.mutable_coded_like()->set_path(std::string(path));
        sent.fill_place(&write);
        write.set_acknowledge(acknowledge);
        ++shared->under_way;
        submit(message_of(std::move(write), sent.bytes), [shared, sent, length](const Message& reply) {
            --shared->under_way;
            const ClientStatus status(status_of_reply(reply));
            if (PacedTransfer::can_help(status, sent.bytes.size())) return shared->too_slow.push_back(sent);
            if (status.ok()) shared->done_bytes += length;
            if (!status.ok() && shared->failure.ok()) shared->failure = status;
        });
        const auto room = [&shared] { return shared->under_way < kPiecesInFlight || !shared->failure.ok(); };
        if (!upload.run_until(room)) shared->failure = no_answer();
        if (progress) progress(shared->done_bytes);
    };
    while (piece && shared->failure.ok() && shared->too_slow.empty()) advance(send);
    while (shared->under_way > 0) {
        const size_t before = shared->under_way;
        const bool ended = upload.run_until([&shared, before] { return shared->under_way < before; });
        if (progress) progress(shared->done_bytes);
        if (!ended) return no_answer();
    }
    PacedTransfer paced(*this, upload);
    const auto on_step = [&](uint64_t bytes) {
        if (progress) progress(shared->done_bytes += bytes);
    };
    const auto send_slowly = [&](const FilePiece& sent, uint64_t /*length*/) {
        if (shared->failure.ok()) shared->failure = paced.write(sent, acknowledge, on_step);
    };
    for (const FilePiece& again : shared->too_slow) send_slowly(again, 0);
    while (piece && shared->failure.ok()) advance(send_slowly);
    if (!shared->failure.ok() || read_end == data_end) return shared->failure;
    pb::SetAttributes final_hole;
    final_hole.mutable_at()->set_inode(upload.inode());
    final_hole.set_size(read_end);
    return set_attributes(std::move(final_hole)).status();
}

// --- Reading ---------------------------------------------------------------------------------------------------------

Result<pb::Attributes> Client::read_file(std::string_view path, const ByteSink& sink,
                                         const TransferProgress& progress) {
    return read_sparse_file(path, sink, nullptr, progress);
}

Result<pb::Attributes> Client::read_sparse_file(std::string_view path, const ByteSink& sink, const HoleSink& holes,
                                                const TransferProgress& progress) {
    const Result<pb::Attributes> found = stat(path);
    if (!found.ok()) return found;
    if (found->type() == pb::FILE_TYPE_DIRECTORY) return ClientStatus(pb::STATUS_EISDIR);
    const bool has_holes = holes && found->stored_bytes() < found->size();
    if (found->size() > piece_bytes() || has_holes) return read_long_file(path, sink, holes, progress);
    pb::ClientRead read;
    read.mutable_at()->set_path(std::string(path));
    read.set_length(piece_bytes());
    const Message reply = call(message_of(std::move(read)));
    if (const ClientStatus status(status_of_reply(reply)); !status.ok()) {
        if (PacedTransfer::can_help(status, found->size())) return read_long_file(path, sink, holes, progress);
        return status;
    }
    const pb::Attributes& attributes = reply->client_read_reply().attributes();
    // Another file by now, or a longer one.
    if (attributes.size() > reply.payload.size()) return read_long_file(path, sink, holes, progress);
    if (const int error = hand_over(sink, reply.payload, [] {}); error != 0) return ClientStatus::of_local_file(error);
    if (progress) progress(reply.payload.size());
    return attributes;
}

// Without a lease it goes well, too, unless the file is replaced meanwhile.
Result<Client::Opened> Client::open_content(std::string_view path, FileLease& lease) {
    pb::LeaseFile request;
    request.mutable_at()->set_path(std::string(path));
    const auto taken = lease.take(std::move(request), std::min(options_.timeout_us, kReadLeaseTimeoutUs));
    if (taken.ok()) return Opened{taken->attributes(), taken->content()};
    switch (taken.code()) {
        case pb::STATUS_ENOSPC:
        case pb::STATUS_EBUSY:
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_DEADLINE_EXCEEDED:
            break;
        default:
            if (!taken.status().has_reason(pb::Status::AT_LEVEL_0)) return taken.status();
    }
    pb::Query request_without;
    request_without.mutable_read_extents()->mutable_at()->set_path(std::string(path));
    const Result<pb::QueryResult> found = query(std::move(request_without));
    if (!found.ok()) return found.status();
    return Opened{found->attributes(), found->content()};
}

Result<std::vector<pb::FileRange>> Client::ranges_to_read(const Opened& file, bool skips_holes) {
    const uint64_t size = file.attributes.size();
    std::vector<pb::FileRange> ranges;
    if (!skips_holes || file.attributes.stored_bytes() >= size) {
        if (size > 0) ranges.emplace_back().set_length(size);
        return ranges;
    }
    if (file.attributes.stored_bytes() == 0) return ranges;
    pb::ReadExtents extents;
    extents.mutable_at()->set_inode(file.attributes.inode());
    extents.set_content(file.content);
    Result<std::vector<pb::FileRange>> found = data_ranges_of(std::move(extents));
    if (!found.ok()) return found;
    // What was appended since the file was opened is not read.
    ranges = std::move(found).take();
    std::erase_if(ranges, [size](const pb::FileRange& range) { return range.offset() >= size; });
    if (!ranges.empty()) ranges.back().set_length(std::min(ranges.back().length(), size - ranges.back().offset()));
    return ranges;
}

Result<pb::Attributes> Client::read_long_file(std::string_view path, const ByteSink& sink, const HoleSink& holes,
                                              const TransferProgress& progress) {
    FileLease lease(*this);
    const Result<Opened> opened = open_content(path, lease);
    if (!opened.ok()) return opened.status();
    const auto meanwhile = [this, &lease] {
        lease.keep();
        run_until([] { return false; }, kPatienceUs);
    };
    const uint64_t size = opened->attributes.size();
    const Result<std::vector<pb::FileRange>> ranges = ranges_to_read(*opened, holes != nullptr);
    if (!ranges.ok()) return ranges.status();
    RangeDelivery delivery(*ranges, sink, holes);
    struct Piece {
        uint64_t offset = 0;
        uint64_t length = 0;
        std::optional<Message> reply;
    };
    std::deque<std::shared_ptr<Piece>> pieces;
    uint64_t asked = 0;
    const auto read_at = [&opened](uint64_t offset, uint64_t length) {
        pb::ClientRead read;
        read.mutable_at()->set_inode(opened->attributes.inode());
        read.set_content(opened->content);
        read.set_offset(offset);
        read.set_length(length);
        return read;
    };
    auto range = ranges->begin();  // The first one that has not been requested completely.
    while (range != ranges->end() || !pieces.empty()) {
        while (range != ranges->end() && pieces.size() < kPiecesInFlight) {
            const auto piece = std::make_shared<Piece>();
            piece->offset = asked = std::max(asked, range->offset());
            piece->length = std::min(piece_bytes(), size - asked);
            pb::ClientRead read = read_at(asked, piece->length);
            asked += piece->length;
            while (range != ranges->end() && range->offset() + range->length() <= asked) ++range;
            pieces.push_back(piece);
            // A node of feature level 0 names no content.
            if (opened->content != 0 || opened->attributes.stored_bytes() != 0) {
                submit(message_of(std::move(read)), [piece](Message reply) { piece->reply = std::move(reply); });
                continue;
            }
            Payload zeros;  // No extent at all: one hole.
            append_zeros(&zeros, piece->length);
            piece->reply = message_of(pb::ClientReadReply(), std::move(zeros));
        }
        const std::shared_ptr<Piece> piece = pieces.front();
        pieces.pop_front();
        if (!lease.run_until([&piece] { return piece->reply.has_value(); })) return no_answer();
        if (const ClientStatus status(status_of_reply(*piece->reply)); !status.ok()) {
            if (!PacedTransfer::can_help(status, size)) return status;
            break;
        }
        const Payload& bytes = piece->reply->payload;
        if (bytes.size() < piece->length) return truncated_during_read();
        if (const int error = delivery.deliver(piece->offset, bytes, meanwhile); error != 0)
            return ClientStatus::of_local_file(error);
        if (progress) progress(delivery.done());
    }
    PacedTransfer paced(*this, lease);  // For what the loop above has left.
    for (const pb::FileRange& rest : *ranges) {
        const uint64_t end = rest.offset() + rest.length();
        while (delivery.done() < end) {
            const uint64_t offset = std::max(delivery.done(), rest.offset());
            const Message reply = paced.read_step(read_at(offset, end - offset));
            if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
            if (reply.payload.empty()) return truncated_during_read();
            if (const int error = delivery.deliver(offset, reply.payload, meanwhile); error != 0)
                return ClientStatus::of_local_file(error);
            if (progress) progress(delivery.done());
        }
    }
    if (const int error = delivery.skip_to(size); error != 0) return ClientStatus::of_local_file(error);
    return opened->attributes;
}

}  // namespace sandstore
