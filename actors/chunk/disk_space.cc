#include "actors/chunk/disk_space.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "actors/log/disk_reserve.h"
#include "runtime/disk/disk_error.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr std::string_view kProbeFile = "chunks/probe";
constexpr std::string_view kProbeBytes = "Written now and then, to see whether the disk takes writes.\n";

}  // namespace

void DiskSpace::begin(uint64_t reserve_bytes, uint64_t chunk_bytes_max, std::string name, Told told) {
    reserve_wanted_ = reserve_bytes;
    chunk_bytes_max_ = chunk_bytes_max;
    name_ = std::move(name);
    told_ = std::move(told);
}

void DiskSpace::ask(Context& context) {
    if (asked_) return;
    asked_ = true;
    asked_at_us_ = context.now_us();
    const bool probe = wrote_at_us_ == 0 || context.now_us() - wrote_at_us_ >= kProbeAfterUs;
    DiskCall call;
    call.request.add_operations()->mutable_space();
    if (probe) call.replace(kProbeFile, Payload::copy_of(kProbeBytes));
    disk_.ask(
        std::move(call), [this, probe](DiskOutcome& outcome, Context& now) { on_answer(probe, outcome, now); },
        context);
}

void DiskSpace::doubt(Context& context) {
    wrote_at_us_ = 0;
    if (context.now_us() - asked_at_us_ >= kAgainUs) ask(context);
}

void DiskSpace::on_answer(bool probe, DiskOutcome& outcome, Context& context) {
    asked_ = false;
    const bool measured = outcome.answered && (outcome.ok() || outcome.reply.failed_operation() > 0);
    if (measured) note(outcome.reply);
    if (!measured && !probe) return disk_.warn(outcome.status("query the free space").message(), context);
    // That a disk is full its free bytes say; whoever stores chunks is told so, and that it is no use to try again.
    const bool full = outcome.error() == ENOSPC;
    if (probe && (outcome.ok() || full)) note_write(true, context);
    if (probe && !outcome.ok() && !full) {
        const std::string why(outcome.status("write").message());
        // Not a single bad place: this file stands in a new one each time.
        if (is_unreadable(outcome.error()) && disk_.take_out(why, context)) return;
        if (problem_ != why && !disk_.is_out()) {
            context.error("Chunk store cannot accept writes",
                          {{"why", name_.empty() ? why : str_cat(name_, ": ", why)}});
        }
        problem_ = why;
    }
    told_(context);
}

void DiskSpace::note(const pb::DiskReply& reply) {
    reserved_bytes_ = disk_reserve(reserve_wanted_, reply.total_bytes());
    reserved_bytes_ = std::max(reserved_bytes_, kept_bytes_ + reserved_bytes_ / 4);
    total_bytes_ = reply.total_bytes();
    free_bytes_ = reply.free_bytes();
    room_bytes_ = free_bytes_ - std::min(free_bytes_, reserved_bytes_ + storing_bytes_);
}

// A write that failed for whatever reason: the next question for the free space finds out whether others would.
void DiskSpace::note_write(bool ok, Context& context) {
    wrote_at_us_ = ok ? context.now_us() : 0;
    if (ok && !problem_.empty()) context.info("Chunk store accepts writes again");
    if (ok) problem_.clear();
}

bool DiskSpace::has_room(uint64_t bytes, Context& context) {
    if (reserve_wanted_ == 0 || planted("chunks-fill-the-disk")) return true;
    // Others write to the disk too (the log makes its segments in advance): where room is scarce the figure is renewed.
    const bool is_scarce = room_bytes_ < kScarceChunks * chunk_bytes_max_;
    if (is_scarce && context.now_us() - asked_at_us_ >= kAgainUs) ask(context);
    return bytes <= room_bytes_;
}

void DiskSpace::begin_store(uint64_t data_bytes, uint64_t record_bytes) {
    storing_bytes_ += data_bytes;
    room_bytes_ -= std::min(room_bytes_, record_bytes);
}

void DiskSpace::end_store(uint64_t data_bytes, bool ok, int error, Context& context) {
    storing_bytes_ -= std::min(storing_bytes_, data_bytes);
    note_write(ok, context);
    if (is_no_space(error)) room_bytes_ = 0;  // Until it is asked for again.
}

}  // namespace sandstore
