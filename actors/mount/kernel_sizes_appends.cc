// Rules 3, 4 and 7 of kernel_sizes.h: changing the size of a file that is appended to.
#include <algorithm>
#include <memory>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr uint32_t kLockPollsMax = 8;
constexpr uint32_t kComingWritePollsMax = 256;  // Some other system calls ask for security.capability too.
// In an outage, appends are buffered as usual after this time.
constexpr uint64_t kAppendConfirmationMaxUs = 1'000'000;

}  // namespace

uint64_t KernelSizes::page_bytes() const {
    return std::max<uint64_t>(mount_.kernel.traits().page_bytes(), 4096);
}

bool KernelSizes::has_appender(uint64_t inode) const {
    const File* file = mount_.files.find_file(inode);
    return file != nullptr && file->has_appender;
}

uint64_t KernelSizes::highest_size(uint64_t inode) const {
    const auto found = bounds_.find(inode);
    uint64_t size = found == bounds_.end() ? 0 : found->second.high;
    if (const auto resize = resizes_.find(inode); resize != resizes_.end()) {
        if (const auto& target = resize->second.target) size = std::max(size, target->attributes.size());
        if (const auto& attempt = resize->second.attempt) size = std::max(size, attempt->target.attributes.size());
    }
    return size;
}

void KernelSizes::answer_append(const Call& call, uint64_t handle, uint64_t offset, uint64_t end, Context& context) {
    const uint64_t inode = mount_.files.handle_at(handle).inode;
    const File& file = mount_.files.at(inode);
    note_writer(inode, call);
    if (!file.has_reader || planted("misplaced-append-cached")) return mount_.calls.answer(call, pb::Status(), context);
    const Append append{.inode = inode, .handle = handle, .offset = offset, .end = end};
    const Next answer = hold_write(call, inode, end);
    // The first part of a write(2) is not stored without the rest.
    const bool keeps_page = file.open_append == 0 && has_cached_padding(inode) && has_hidden_reader(inode, 0);
    keeps_page ? confirm_append(append, answer, context) : drop_appended_pages(append, answer, context);
}

// The kernel has copied the bytes into the readers' page. If they are stored elsewhere, the file is invalidated.
void KernelSizes::confirm_append(const Append& append, const Next& answer, Context& context) {
    const auto resume = [this, append, answer, errors = mount_.files.at(append.inode).error.count,
                         reply = bounds_[append.inode].padding.last_reply,
                         is_waiting = std::make_shared<bool>(true)](bool is_stored, Context& turn) {
        if (!std::exchange(*is_waiting, false)) return;
        const bool is_in_place = is_stored && mount_.files.at(append.inode).error.count == errors &&
                                 has_cached_padding(append.inode) && !resizes_.contains(append.inode);
        if (!is_in_place && !planted("unconfirmed-append-kept")) return drop_appended_pages(append, answer, turn);
        Padding& padding = bounds_[append.inode].padding;
        if (page_of(append.end) != page_of(append.offset)) padding.retired = std::max(padding.retired, reply);
        answer(turn);
    };
    mount_.requests.after(
        kAppendConfirmationMaxUs, [resume](Context& turn) { resume(false, turn); }, context);
    mount_.writes.after_stored(
        append.inode, [resume](Context& turn) { resume(true, turn); }, context);
}

void KernelSizes::drop_appended_pages(const Append& append, const Next& answer, Context& context) {
    const uint64_t inode = append.inode;
    File& file = mount_.files.at(inode);
    const auto drop = [this, inode](uint64_t from, uint64_t to, const Next& next, Context& turn) {
        if (from >= to) return next(turn);
        pb::ForgetCached request;
        pb::InodeStep& step = *request.mutable_step();
        step.set_kind(pb::InodeStep::DROP_PAGES);
        step.set_inode(inode);
        step.set_offset(from);
        step.set_length(to - from);
        step.set_ends_at_locked_page(true);
        const auto dropped = [next](const Message&, Context& last) { next(last); };
        mount_.requests.ask_kernel(std::move(request), dropped, turn, mount_.settings.timeout_us());
    };
    const Next retire = [this, inode, next = retire_padding(inode, append.handle, answer)](Context& turn) {
        note_dropped_pages(inode);
        end_drop(inode);
        next(turn);
    };
    begin_drop(inode);
    // A page that is written in part becomes readable only if it was cached before.
    const uint64_t first = page_of(append.offset);
    const bool may_be_cached = std::exchange(file.may_cache_end, false) || bounds_[inode].padding.is_pending();
    const uint64_t whole = may_be_cached ? first + page_bytes() : first;
    const uint64_t rest = std::max(whole, page_of(append.offset + page_bytes() - 1));
    const Next drop_rest = [drop, retire, rest, last = page_of(append.end)](Context& turn) {
        drop(rest, last, retire, turn);
    };
    // The readers come first: one that has its reply may still hold the page's lock, at which the drop would end.
    after_readers(
        inode, append.end, [drop, drop_rest, first, whole](Context& turn) { drop(first, whole, drop_rest, turn); },
        context);
}

void KernelSizes::answer_write(const Call& call, uint64_t handle, uint64_t end, Context& context) {
    const uint64_t inode = mount_.files.handle_at(handle).inode;
    note_writer(inode, call);
    if (!mount_.files.at(inode).has_reader) return mount_.calls.answer(call, pb::Status(), context);
    const Next answer = hold_write(call, inode, end);
    const Next extend = [this, inode, handle, answer](Context& turn) {
        after_stale_padding(inode, handle, answer, turn);
    };
    after_readers(inode, end, bounds_[inode].unseen == end ? extend : answer, context);
}

KernelSizes::Next KernelSizes::hold_write(const Call& call, uint64_t inode, uint64_t end) {
    mount_.calls.end_stall(call);
    bounds_[inode].unanswered_end = end;
    return [this, call, inode](Context& turn) {
        bounds_[inode].unanswered_end = 0;
        mount_.calls.answer(call, pb::Status(), turn);
        const auto found = resizes_.find(inode);
        if (found == resizes_.end() || !std::exchange(found->second.awaits_write, false)) return;
        found->second.lock.polls = 0;
        pause(inode, found->second, 0, turn);
    };
}

// --- Appends by other clients

// The notification makes the kernel ignore the reply, is not ordered with the kernel's own changes of the size, and
// would wait for a read of the last page.
bool KernelSizes::can_grow_with_pages(const pb::Attributes& attributes, const Context& context) const {
    const uint64_t inode = attributes.inode();
    if (!mount_.kernel.may_have_pages(inode) || (inode & kViewInode) != 0) return false;
    const auto found = bounds_.find(inode);
    if (found == bounds_.end() || attributes.size() <= found->second.latest || attributes.size() < found->second.high)
        return false;
    const File* file = mount_.files.find_file(inode);
    const bool is_in_use = found->second.truncations > 0 || resizes_.contains(inode) ||
                           (file != nullptr && (file->has_reader || file->writers > 0 || !file->is_clean()));
    const bool has_new_permissions =
        !mount_.kernel.has_permissions_of(attributes) || mount_.kernel_attributes.is_unsettled(inode, context);
    // A caller that has seen the size of a rewritten file must not find its old pages.
    const bool is_rewritten = mount_.kernel.current_bytes(inode) < found->second.latest;
    return !is_in_use && !has_new_permissions && !is_rewritten;
}

void KernelSizes::keep_pages(const pb::Attributes& attributes, pb::KernelReply* reply, Context& context) {
    if (!can_grow_with_pages(attributes, context)) return;
    reply->set_offset(attributes.size());
    mount_.kernel.invalidate_inode(attributes.inode(), bounds_.at(attributes.inode()).latest);
    mount_.watch.send_invalidations(context);
}

// --- The inode lock

void KernelSizes::note_coming_write(uint64_t inode) {
    if (has_appender(inode)) bounds_[inode].coming_write = bounds_[inode].high;
}

uint64_t KernelSizes::safe_end(uint64_t inode, const Resize& resize) {
    const Bounds& bounds = bounds_[inode];
    const bool may_append = resize.lock.phase == Lock::Phase::kWanted && resize.lock.polls < kComingWritePollsMax;
    return std::max(bounds.high, may_append ? bounds.coming_write.value_or(0) : 0);
}

// Below a higher size, readers would see the append in the place of another client's bytes.
bool KernelSizes::would_expose_append(uint64_t inode, const Resize& resize) {
    constexpr uint32_t kRefusalsMax = 48;
    return resize.lock.phase == Lock::Phase::kWanted && resize.failures < kRefusalsMax &&
           bounds_[inode].coming_write.value_or(UINT64_MAX) < resize.attempt->target.attributes.size();
}

void KernelSizes::ask_for_lock(uint64_t inode, Resize& resize, Context& context) {
    if (resize.lock.phase != Lock::Phase::kNone) return;
    const File* file = mount_.files.find_file(inode);
    const bool is_foiled = file != nullptr && file->writers > 0 && has_overtaken_reply(inode, resize);
    if (!has_appender(inode) && (!is_foiled || planted("writer-starves-reply"))) return;
    resize.lock = {.phase = Lock::Phase::kWanted};
    const auto ended = [this, inode](const Message&, Context& turn) {
        Lock& lock = resizes_.at(inode).lock;
        lock.phase = lock.phase == Lock::Phase::kWanted ? Lock::Phase::kUnavailable : Lock::Phase::kNone;
        advance(inode, turn);
    };
    send_step(pb::InodeStep::LOCK, inode, ended, context);
}

bool KernelSizes::waits_for_lock(uint64_t inode, Resize& resize, Context& context) {
    if (resize.lock.phase != Lock::Phase::kWanted) return resize.lock.phase == Lock::Phase::kReleased;
    const uint32_t polls = resize.lock.polls++;
    // Only beside an appender does prepare_open() fetch the old bytes.
    if (polls > 1 && has_appender(inode)) unblock_writer(inode, resize, context);
    // The holder may be lseek(2) with a held reply, or a write into the page of a held read.
    if (polls >= kLockPollsMax && polls % 4 != 0) return false;
    pause(inode, resize, polls + 1, context);
    return true;
}

void KernelSizes::hold_lock(const Call& call, uint64_t inode, Context& context) {
    const auto found = resizes_.find(inode);
    if (found == resizes_.end() || found->second.lock.phase != Lock::Phase::kWanted)
        return mount_.calls.answer(call, make_status(pb::STATUS_EAGAIN), context);
    Resize& resize = found->second;
    resize.lock = {.phase = Lock::Phase::kHeld, .call = call};
    mount_.calls.stall(call, context);
    bounds_[inode].coming_write.reset();
    // The sizes that were found so far may lack the last appends.
    if (resize.attempt && resize.attempt->phase < Attempt::Phase::kOffered) resize.attempt.reset();
    resize.target.reset();
    resize.needs_probe = true;
    ++resize.version;
    ++resize.truncations;
    if (mount_.files.find_file(inode) != nullptr) mount_.writes.end_append(inode, context);
    advance(inode, context);
}

void KernelSizes::release_lock(Resize& resize, Context& context) {
    if (!resize.lock.is_held()) return;
    resize.lock.phase = Lock::Phase::kReleased;
    mount_.calls.answer(resize.lock.call, make_status(pb::STATUS_EAGAIN), context);
}

// --- The old bytes

void KernelSizes::note_written_bytes(uint64_t inode, uint64_t offset, std::string_view bytes, bool appends) {
    File& file = mount_.files.at(inode);
    file.has_appender = file.has_appender || appends;
    const uint64_t size = appends ? offset : bounds_[inode].high;
    if (LastPage offered = std::exchange(file.offered_page, {}); offered.end() == size)
        file.last_page = std::move(offered);
    file.filled_page = file.has_reader ? file.last_page.filled_with(offset, bytes, page_bytes()) : LastPage();
    offset + bytes.size() >= size ? file.last_page.set_end(offset, bytes, page_bytes())
                                  : file.last_page.overlay(offset, bytes, page_bytes());
    note_write(inode, offset + bytes.size(), appends ? offset : 0);
}

void KernelSizes::send_short_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context) {
    File* file = mount_.files.find_file(inode);
    const uint64_t size = bounds_[inode].high;
    const uint64_t page = page_of(size);
    if (file != nullptr && file->writers > 0 && read.offset <= page && size <= read.offset + bytes.size())
        file->last_page.set_end(page, bytes.slice(page - read.offset, size - page).to_string(), page_bytes());
    send_padded(inode, read, std::move(bytes), context);
}

void KernelSizes::read_last_page(uint64_t inode, uint64_t size, Then then, Context& context) {
    pb::ClientRead read;
    *read.mutable_at() = at_inode(inode);
    read.set_offset(page_of(size));
    read.set_length(size - page_of(size));
    const auto stored = [this, read, then = std::move(then)](Context& turn) {
        mount_.requests.ask(message_of(read), then, turn);
    };
    mount_.writes.after_stored(inode, stored, context);
}

bool KernelSizes::waits_for_target_page(uint64_t inode, Resize& resize, Context& context) {
    const uint64_t size = resize.target->attributes.size();
    if (!has_appender(inode) || size == page_of(size)) resize.target_page.set_end(size, "", page_bytes());
    if (resize.target_page.end() == size) return false;
    if (std::exchange(resize.is_fetching, true)) return true;
    const auto fetched = [this, inode, size](const Message& reply, Context& turn) {
        Resize& now = resizes_.at(inode);
        now.is_fetching = false;
        // An unreadable page does not keep the size from being set.
        const bool is_read = status_of_answer(reply).code() == pb::STATUS_OK;
        now.target_page.set_end(is_read ? page_of(size) : size, is_read ? reply.payload.to_string() : "", page_bytes());
        if (now.target_page.end() != size) now.target.reset();
        advance(inode, turn);
    };
    read_last_page(inode, size, fetched, context);
    return true;
}

void KernelSizes::unblock_writer(uint64_t inode, Resize& resize, Context& context) {
    const File* file = mount_.files.find_file(inode);
    if (file == nullptr || file->writers == 0) return;
    const uint64_t size = safe_end(inode, resize);
    const auto held = std::ranges::find_if(resize.reads, [size](const HeldRead& other) {
        return other.read.offset <= size && size < other.read.offset + other.read.length;
    });
    if (held == resize.reads.end()) return;
    const File::Read read = held->read;
    std::optional<std::string_view> bytes = file->last_page.get(read.offset, size);
    if (!bytes) bytes = file->offered_page.get(read.offset, size);
    // A write that has its reply can wait for the page too. It then raises the size, so the read needs its bytes.
    if (const uint64_t end = bounds_[inode].unseen.value_or(0); !bytes && end > size) {
        bytes = file->last_page.get(read.offset, end);
        if (!bytes && read.length <= page_bytes())
            bytes = file->filled_page.get(read.offset, read.offset + read.length);
    }
    if (!bytes && read.length <= page_bytes()) return;
    resize.reads.erase(held);
    // Only read-ahead asks for several pages. After an error, the kernel asks for those that it needs, one at a time.
    if (!bytes) return mount_.calls.answer(read.call, make_status(pb::STATUS_ESTALE), context);
    send_padded(inode, read, Payload::copy_of(*bytes), context);
    mount_.watch.invalidate(inode, context);
    mount_.watch.send_invalidations(context);
}

void KernelSizes::prepare_open(const Call& call, const pb::Attributes& attributes, uint64_t size_before, Next next,
                               Context& context) {
    const uint64_t inode = attributes.inode();
    if (attributes.size() < size_before) {
        Resize& resize = resizes_[inode];
        const auto release = [next = std::move(next)](std::optional<uint64_t>, Context& turn) { next(turn); };
        const uint64_t latest_call = mount_.calls.next_number() - 1;
        bounds_[inode].first_call = std::min(bounds_[inode].first_call, latest_call);
        const uint64_t size_max = planted("open-keeps-truncated-size") ? UINT64_MAX : attributes.size();
        resize.replies.push_back({call, latest_call, attributes.size(), release, 0, size_max});
        ask_for_lock(inode, resize, context);
        return advance(inode, context);
    }
    const File& file = mount_.files.at(inode);
    const uint64_t size = bounds_[inode].high;
    if (size == page_of(size) || file.last_page.get(page_of(size), size) || file.offered_page.get(page_of(size), size))
        return next(context);
    const auto fetched = [this, call, attributes, size, next = std::move(next)](const Message& reply, Context& turn) {
        if (status_of_answer(reply).code() != pb::STATUS_OK) return next(turn);
        pb::Attributes found = attributes;
        found.set_size(page_of(size) + reply.payload.size());
        if (found.size() < size) return prepare_open(call, found, size, next, turn);
        LastPage& page = mount_.files.at(found.inode()).last_page;
        bounds_[found.inode()].high == size ? page.set_end(page_of(size), reply.payload.to_string(), page_bytes())
                                            : page.overlay(page_of(size), reply.payload.to_string(), page_bytes());
        next(turn);
    };
    read_last_page(inode, size, fetched, context);
}

}  // namespace sandstore
