// ClientRead: the extents from the leader, then the ranges of the chunks in parallel, each from one replica and, when
// that one has it not, damaged or not in time, from the next. When each has damage somewhere in the range, the range is
// halved, down to single blocks, and each half comes from whoever has that intact. Every byte is checked against the
// reply's checksum.
#include <algorithm>
#include <map>
#include <utility>

#include "actors/chunk/chunk_file.h"
#include "actors/chunk/chunk_key.h"
#include "client/chunk_sources.h"
#include "client/operation.h"
#include "client/zeros.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

bool same_chunk(const pb::ChunkId& one, const pb::ChunkId& other) {
    return one.term() == other.term() && one.number() == other.number();
}

class ReadOperation final : public Operation {
 public:
    ReadOperation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::ClientRead read)
        : Operation(id, std::move(asker), until_us), read_(std::move(read)) {}

    void start(Work& work) override;
    void on_call_ended(CallEnd end, Work& work) override;

 private:
    enum class Step : uint8_t { kStat, kExtents, kGet };

    // Where bytes of a chunk belong in the file.
    struct Span {
        uint64_t file_offset = 0;
        uint64_t length = 0;
        uint64_t chunk_offset = 0;
    };
    // A range of one chunk. What was written together, to many places, stands there together.
    struct Piece {
        std::vector<Span> spans;  // In order, also of the chunk.
        uint64_t length = 0;
        pb::ChunkId chunk;
        std::string ticket;
        uint64_t chunk_offset = 0;
        std::vector<ChunkSource> sources;          // In the order to try.
        std::shared_ptr<const pb::Stripe> stripe;  // That the chunk is a part of, if any.
        size_t tried = 0;
        bool may_come_back = false;  // A replica did not answer, rather than not have it.
        bool damaged = false;        // A replica has it, with damage.
        Payload bytes;
    };

    // A call's tag: the round it belongs to, the step, and the piece.
    uint64_t tag(Step step, size_t piece = 0) const {
        return (static_cast<uint64_t>(round_) << 48) | (static_cast<uint64_t>(step) << 40) | piece;
    }

    void ask_extents(uint64_t offset, Work& work, uint64_t delay_us);
    void on_extents(CallEnd end, Work& work);
    bool take_extents(const pb::QueryResult& result, Work& work);
    bool plan(const pb::Extent& extent, Work& work);
    Piece* piece_before(const Span& span, const pb::ChunkId& chunk);
    void fetch_more(Work& work);
    void fetch(size_t index, Work& work);
    void on_bytes(size_t index, CallEnd end, Work& work);
    bool halve(size_t index);
    void go_on_with(size_t index, Work& work);
    void on_no_replica(const Piece& piece, Work& work);
    void begin_anew(Work& work, uint64_t delay_us);
    void finish(Work& work);
    void fail(pb::Status status, Work& work);

    static constexpr size_t kPiecesMax = 1 << 20;
    static constexpr unsigned kReplacedMax = 16;
    static constexpr uint64_t kFetchedInBetweenMax = 64 * 1024;  // Bytes that nobody needs.

    pb::ClientRead read_;
    std::optional<ExtentCache::Window> window_;  // What is known of it will do, and is asked for as a whole.
    uint64_t asked_us_ = 0;
    std::optional<pb::QueryResult> hint_;  // For the reply.
    pb::Attributes attributes_;
    bool have_attributes_ = false;
    bool has_changed_ = false;  // Between two pages of extents.
    uint64_t content_ = 0;
    uint64_t end_ = 0;      // Of what will be returned.
    uint64_t planned_ = 0;  // Everything before has its piece or is a hole.
    std::vector<Piece> pieces_;
    std::map<ChunkKey, size_t> last_piece_;  // Of a chunk.
    size_t next_ = 0;
    size_t under_way_ = 0;
    size_t done_ = 0;
    uint32_t round_ = 0;  // Rises with every new start; ends of earlier rounds are ignored.
    unsigned unreachable_rounds_ = 0;
    unsigned replaced_ = 0;  // Rounds in which the file was replaced while its extents were read.
    pb::ChunkId missing_;    // The extents were read anew because no replica had it.
    std::string last_error_;
    uint32_t bad_copies_ = 0;
};

void ReadOperation::start(Work& work) {
    if (read_.length() > kTransferBytesMax) {
        return fail(make_status(pb::STATUS_INVALID_ARGUMENT,
                                str_cat("a single read is limited to ", kTransferBytesMax, " bytes")),
                    work);
    }
    if (read_.offset() > kFileOffsetMax) return fail(make_status(pb::STATUS_EINVAL, "negative offset"), work);
    if (read_.length() == 0) {
        pb::Query query;
        *query.mutable_stat()->mutable_at() = read_.at();
        return call_reader(tag(Step::kStat), std::move(query), work);
    }
    if (read_.has_hint()) {
        if (take_extents(read_.hint(), work)) fetch_more(work);
        return;
    }
    window_ = ExtentCache::window_of(read_);
    const uint64_t now_us = work.context.now_us();
    const uint64_t age_us = std::min(read_.max_age_ms(), now_us / 1000) * 1000;
    const pb::QueryResult* known = window_ ? work.extents.find(*window_, now_us - age_us) : nullptr;
    if (known == nullptr) return ask_extents(read_.offset(), work, 0);
    if (take_extents(*known, work)) fetch_more(work);
}

void ReadOperation::ask_extents(uint64_t offset, Work& work, uint64_t delay_us) {
    pb::Query query;
    pb::ReadExtents& extents = *query.mutable_read_extents();
    *extents.mutable_at() = read_.at();
    query.set_stale(read_.stale());
    if (have_attributes_) {  // The rest of the same file, whatever its name became meanwhile.
        extents.mutable_at()->set_inode(attributes_.inode());
        extents.mutable_at()->clear_path();
    }
    extents.set_content(have_attributes_ ? content_ : read_.content());
    if (const Session& session = work.mutations.session(); extents.content() != 0 && !session.ticket().empty()) {
        query.set_session_id(session.id());
        query.set_ticket(session.ticket());
    }
    extents.set_offset(offset);
    extents.set_length(read_.length() - (offset - read_.offset()));
    if (!have_attributes_) extents.set_length(std::max(read_.length(), read_.hint_length()));
    if (window_ && !have_attributes_) {
        asked_us_ = work.context.now_us();
        extents.set_offset(window_->offset());
        extents.set_length(ExtentCache::kWindowBytes);
    }
    call_reader(tag(Step::kExtents), std::move(query), work, delay_us);
}

void ReadOperation::on_call_ended(CallEnd end, Work& work) {
    if (end.owner.tag >> 48 != round_) return;
    switch (static_cast<Step>(end.owner.tag >> 40 & 0xff)) {
        case Step::kStat:
            if (end.status.code() != pb::STATUS_OK) return fail(std::move(end.status), work);
            attributes_ = end.reply->query_result().attributes();
            if (attributes_.type() == pb::FILE_TYPE_DIRECTORY) {
                return fail(make_status(pb::STATUS_EISDIR, "Is a directory"), work);
            }
            return finish(work);
        case Step::kExtents:
            return on_extents(std::move(end), work);
        case Step::kGet:
            return on_bytes(end.owner.tag & 0xffffffff, std::move(end), work);
    }
}

void ReadOperation::on_extents(CallEnd end, Work& work) {
    const bool replaced = end.status.code() == pb::STATUS_ESTALE && have_attributes_ && read_.content() == 0;
    if (replaced && ++replaced_ < kReplacedMax) {  // The first part of one content and the rest of another is neither.
        return begin_anew(work, work.calls.backoff_us(replaced_, work.context));
    }
    if (end.status.code() != pb::STATUS_OK) {
        if (end.status.code() == pb::STATUS_DEADLINE_EXCEEDED && !last_error_.empty()) {
            end.status.set_message(str_cat("no response before the timeout (last error: ", last_error_, ")"));
        }
        return fail(std::move(end.status), work);
    }
    const pb::QueryResult& result = end.reply->query_result();
    if (window_ && !have_attributes_ && !result.more()) work.extents.put(*window_, asked_us_, result);
    if (read_.hint_length() != 0 && !window_ && !have_attributes_ && !result.more()) hint_ = result;
    if (!take_extents(result, work)) return;
    const bool progress = result.extents_size() > 0;
    if (result.more() && progress && planned_ < end_) return ask_extents(planned_, work, 0);
    fetch_more(work);
}

// False: they are unusable, and this read has failed.
bool ReadOperation::take_extents(const pb::QueryResult& result, Work& work) {
    if (!have_attributes_) {
        have_attributes_ = true;
        attributes_ = result.attributes();
        content_ = result.content();
        const uint64_t size = attributes_.size();
        end_ = read_.offset() + std::min(read_.length(), size > read_.offset() ? size - read_.offset() : 0);
        planned_ = read_.offset();
    }
    has_changed_ |= result.attributes().change_time_us() != attributes_.change_time_us();
    for (const pb::Extent& extent : result.extents()) {
        if (plan(extent, work)) continue;
        fail(make_status(pb::STATUS_INTERNAL, "the server returned overlapping or invalid extents"), work);
        return false;
    }
    return true;
}

// The extent's part inside the range, joined to the last piece when it goes on in the same chunk.
bool ReadOperation::plan(const pb::Extent& extent, Work& work) {
    if (extent.offset() > kFileOffsetMax || extent.length() > kFileOffsetMax) return false;
    const uint64_t from = std::max(extent.offset(), read_.offset());
    const uint64_t until = std::min(extent.offset() + extent.length(), end_);
    if (until <= from) return true;
    if (from < planned_ || pieces_.size() >= kPiecesMax) return false;
    const uint64_t chunk_offset = extent.chunk_offset() + (from - extent.offset());
    if (!extent.data().empty() && extent.data().size() != extent.length()) return false;
    const Span span{from, until - from, chunk_offset};
    planned_ = until;
    if (Piece* before = extent.data().empty() ? piece_before(span, extent.chunk().id()) : nullptr) {
        before->length = chunk_offset + span.length - before->chunk_offset;
        Span& last = before->spans.back();
        if (last.file_offset + last.length == from && last.chunk_offset + last.length == chunk_offset) {
            last.length += span.length;
        } else {
            before->spans.push_back(span);
        }
        return true;
    }
    Piece piece;
    piece.spans = {span};
    piece.length = span.length;
    piece.chunk = extent.chunk().id();
    piece.ticket = extent.chunk().ticket();
    piece.chunk_offset = chunk_offset;
    if (extent.data().empty()) {
        piece.sources = sources_of(extent.chunk(), work.calls, work.context);
        if (read_.every_copy()) std::ranges::stable_sort(piece.sources, {}, &ChunkSource::computes);
        if (extent.chunk().has_stripe()) piece.stripe = std::make_shared<const pb::Stripe>(extent.chunk().stripe());
    } else {
        piece.bytes = Payload::copy_of(std::string_view(extent.data()).substr(from - extent.offset(), until - from));
    }
    if (extent.data().empty()) last_piece_[key_of(piece.chunk)] = pieces_.size();
    pieces_.push_back(std::move(piece));
    return true;
}

// One that goes on with this in the same chunk, or nearly so.
ReadOperation::Piece* ReadOperation::piece_before(const Span& span, const pb::ChunkId& chunk) {
    const auto found = last_piece_.find(key_of(chunk));
    if (found == last_piece_.end()) return nullptr;
    Piece& piece = pieces_[found->second];
    const uint64_t end = piece.chunk_offset + piece.length;
    return span.chunk_offset >= end && span.chunk_offset - end <= kFetchedInBetweenMax ? &piece : nullptr;
}

void ReadOperation::fetch_more(Work& work) {
    const uint32_t round = round_;
    while (round == round_ && !finished() && next_ < pieces_.size() && under_way_ < kGetsInParallel) {
        if (!pieces_[next_].bytes.empty()) {  // They came with the extent.
            ++next_;
            ++done_;
            continue;
        }
        ++under_way_;
        fetch(next_++, work);
    }
    if (round == round_ && !finished() && done_ == pieces_.size()) finish(work);
}

void ReadOperation::fetch(size_t index, Work& work) {
    if (pieces_[index].tried >= pieces_[index].sources.size() && !halve(index)) {
        return on_no_replica(pieces_[index], work);
    }
    Piece& piece = pieces_[index];
    pb::ChunkGet get;
    *get.mutable_id() = piece.chunk;
    get.set_ticket(piece.ticket);
    get.set_offset(piece.chunk_offset);
    get.set_length(piece.length);
    const ChunkSource& source = piece.sources[piece.tried++];
    auto hedge = read_.every_copy() ? std::nullopt : hedge_at(piece.sources, piece.tried, get, piece.stripe.get());
    if (source.computes) *get.mutable_stripe() = *piece.stripe;
    call_chunks(tag(Step::kGet, index), source.server, message_of(std::move(get)), piece.length, work, source.actor(),
                std::move(hedge));
}

void ReadOperation::on_bytes(size_t index, CallEnd end, Work& work) {
    Piece& piece = pieces_[index];
    const pb::StatusCode code = end.status.code();
    if (code == pb::STATUS_EACCES) return fail(std::move(end.status), work);
    if (code == pb::STATUS_OK) {
        const bool intact = end.reply.payload.size() == piece.length &&
                            crc32c(end.reply.payload) == end.reply->chunk_get_reply().payload_crc32c();
        if (intact && !piece.bytes.empty() && crc32c(piece.bytes) != end.reply->chunk_get_reply().payload_crc32c()) {
            return fail(make_status(pb::STATUS_EIO,
                                    str_cat("intact replicas of chunk ", to_string(key_of(piece.chunk)), " differ")),
                        work);
        }
        if (intact) {
            piece.bytes = std::move(end.reply.payload);
            return go_on_with(index, work);
        }
        end.status = make_status(pb::STATUS_CORRUPTED, "checksum or length mismatch in the received data");
    }
    const std::string& server = piece.sources[piece.tried - 1].server;
    last_error_ = str_cat(server, ": ", end.status.message());
    work.context.warn("Cannot read a chunk from a replica", {{"replica", server},
                                                             {"chunk_term", piece.chunk.term()},
                                                             {"chunk_number", piece.chunk.number()},
                                                             {"why", end.status.message()}});
    piece.may_come_back |=
        code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED || code == pb::STATUS_RESOURCE_EXHAUSTED;
    piece.damaged |= code == pb::STATUS_CORRUPTED;
    if (read_.every_copy() && piece.may_come_back) return fail(make_status(pb::STATUS_UNAVAILABLE, last_error_), work);
    if (read_.every_copy()) ++bad_copies_;
    go_on_with(index, work);
}

void ReadOperation::go_on_with(size_t index, Work& work) {
    const Piece& piece = pieces_[index];
    const bool has_more_copies = piece.tried < piece.sources.size() && !piece.sources[piece.tried].computes;
    if (piece.bytes.empty() || (read_.every_copy() && has_more_copies)) return fetch(index, work);
    --under_way_;
    ++done_;
    fetch_more(work);
}

// Damage costs the blocks that are damaged. The second half joins the pieces that wait: the end puts them in order.
bool ReadOperation::halve(size_t index) {
    Piece& piece = pieces_[index];
    const uint64_t first_block = piece.chunk_offset / kChunkBlockBytes;
    const uint64_t blocks = block_count(piece.chunk_offset + piece.length) - first_block;
    if (!piece.damaged || blocks < 2 || pieces_.size() >= kPiecesMax) return false;
    const uint64_t first_bytes = (first_block + blocks / 2) * kChunkBlockBytes - piece.chunk_offset;
    piece.tried = 0;
    piece.damaged = false;
    Piece second = piece;
    second.chunk_offset += first_bytes;
    second.length -= first_bytes;
    piece.length = first_bytes;
    piece.spans.clear();
    std::vector<Span> rest;
    for (const Span& span : second.spans) {
        const uint64_t before =
            std::min(span.length, second.chunk_offset - std::min(second.chunk_offset, span.chunk_offset));
        if (before > 0) piece.spans.push_back({span.file_offset, before, span.chunk_offset});
        if (before < span.length) {
            rest.push_back({span.file_offset + before, span.length - before, span.chunk_offset + before});
        }
    }
    second.spans = std::move(rest);
    pieces_.push_back(std::move(second));
    return true;
}

// All replicas were tried. The extents may be out of date (an overwrite, a repair), so reading starts again: once for a
// chunk that no replica has, until the time is over when one could not be reached.
void ReadOperation::on_no_replica(const Piece& piece, Work& work) {
    if (!piece.may_come_back && same_chunk(missing_, piece.chunk)) {
        return fail(make_status(pb::STATUS_EIO,
                                str_cat("no replica has an intact copy of chunk ", piece.chunk.term(), ".",
                                        piece.chunk.number(), last_error_.empty() ? "" : " (last error: ", last_error_,
                                        last_error_.empty() ? "" : ")")),
                    work);
    }
    const uint64_t delay_us = piece.may_come_back ? work.calls.backoff_us(unreachable_rounds_++, work.context) : 0;
    if (!piece.may_come_back) missing_ = piece.chunk;
    begin_anew(work, delay_us);
}

void ReadOperation::begin_anew(Work& work, uint64_t delay_us) {
    if (window_) work.extents.forget(*window_);
    ++round_;
    hint_.reset();
    pieces_.clear();
    last_piece_.clear();
    next_ = under_way_ = done_ = 0;
    have_attributes_ = false;
    ask_extents(read_.offset(), work, delay_us);
}

void ReadOperation::finish(Work& work) {
    std::vector<std::pair<uint64_t, Payload>> found;  // By their places in the file.
    for (const Piece& piece : pieces_) {
        for (const Span& span : piece.spans) {
            found.emplace_back(span.file_offset,
                               piece.bytes.slice(span.chunk_offset - piece.chunk_offset, span.length));
        }
    }
    std::ranges::sort(found, {}, &std::pair<uint64_t, Payload>::first);
    Payload bytes;
    uint64_t at = read_.offset();
    for (auto& [offset, part] : found) {
        append_zeros(&bytes, offset - at);
        at = offset + part.size();
        bytes.append(std::move(part));
    }
    if (end_ > at) append_zeros(&bytes, end_ - at);
    pb::ClientReadReply reply;
    *reply.mutable_attributes() = std::move(attributes_);
    reply.set_content(content_);
    reply.set_bad_copies(bad_copies_);
    reply.set_changed(has_changed_);
    if (hint_) *reply.mutable_hint() = std::move(*hint_);
    answer(message_of(std::move(reply), std::move(bytes)), work);
}

void ReadOperation::fail(pb::Status status, Work& work) {
    pb::ClientReadReply reply;
    *reply.mutable_status() = std::move(status);
    answer(message_of(std::move(reply)), work);
}

}  // namespace

std::unique_ptr<Operation> make_read_operation(uint64_t id, ReplyTo asker, uint64_t until_us, pb::ClientRead read) {
    return std::make_unique<ReadOperation>(id, std::move(asker), until_us, std::move(read));
}

}  // namespace sandstore
