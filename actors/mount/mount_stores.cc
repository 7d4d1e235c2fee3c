// Storing buffered writes in the cluster, with a bounded number of requests and with retries.
#include <algorithm>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

// A store that is sent again starts over, so it gets time for a slow link or a low byte limit.
constexpr uint64_t kStoreTimeoutUs = 600'000'000;

bool has_next_piece(OpenFile& file) {
    if (!file.ready.empty()) return true;
    if (file.open_append != 0) return false;
    std::optional<WriteBuffer::Piece> piece = file.written.take(file.stores_all || !file.waiters.empty());
    if (!piece) return false;
    if (piece->append) piece->offset = file.append_offset;
    file.ready.push_back(std::move(*piece));
    return true;
}

// A piece waits for stores that it overlaps. Appends, and pieces that attributes go along with, wait for all.
bool may_store_next_piece(const OpenFile& file) {
    const WriteBuffer::Piece& next = file.ready.front();
    const bool is_last = file.ready.size() == 1 && file.written.empty();
    const bool is_alone = next.append || (is_last && file.then);
    const auto overlaps = [&next](const OpenFile::Range& other) {
        return next.offset < other.end && other.offset < next.offset + next.bytes.size();
    };
    return std::ranges::none_of(file.stores, [&](const auto& entry) {
        const OpenFile::Store& other = entry.second;
        return is_alone || other.is_alone || !other.is_sent || std::ranges::any_of(other.ranges, overlaps);
    });
}

bool has_store_due(OpenFile& file) {
    if (file.deferred) {
        return file.stores.empty() && (file.deferred->is_due || !file.waiters.empty() || !file.fits_first_store());
    }
    if (file.stores.size() >= MountWrites::kStoresInParallel) return false;
    if (has_next_piece(file)) return may_store_next_piece(file);
    const bool wants_all = file.stores_all || !file.waiters.empty();
    if (file.then && file.written.empty() && wants_all) return file.stores.empty();
    file.stores_all = false;
    return false;
}

// Short pieces go in one request, which costs hardly more than the first of them: databases write such.
void take_pieces(OpenFile& file, OpenFile::Store* store) {
    std::string content;
    while (true) {
        WriteBuffer::Piece piece = std::move(file.ready.front());
        file.ready.pop_front();
        const uint64_t end = piece.offset + piece.bytes.size();
        store->ranges.push_back({piece.number, piece.offset, end});
        store->request.set_append(piece.append);
        const bool is_full = piece.append || piece.bytes.size() > MountWrites::kShortBytes ||
                             store->ranges.size() == MountWrites::kPiecesPerStore;
        if (content.empty()) {
            content = std::move(piece.bytes);
        } else {
            content.append(piece.bytes);
        }
        if (is_full || !has_next_piece(file) || !may_store_next_piece(file)) break;
        const WriteBuffer::Piece& next = file.ready.front();
        if (next.append || next.bytes.size() > MountWrites::kShortBytes || next.offset < end) break;
    }
    store->bytes = Payload(std::move(content));
    store->extends = store->ranges.back().end > file.stored_size;
    if (store->ranges.size() == 1) {
        if (!store->request.append()) store->request.set_offset(store->ranges.front().offset);
        return;
    }
    for (const OpenFile::Range& range : store->ranges) {
        pb::FileRange* added = store->request.add_ranges();
        added->set_offset(range.offset);
        added->set_length(range.end - range.offset);
    }
}

// Times go with the last bytes. The mode and the owner may protect the content, so they go with the first ones too.
void take_attributes(OpenFile& file, OpenFile::Store* store) {
    if (!file.then) return;
    if (!file.has_unsent_bytes()) {
        *store->request.mutable_then() = std::move(*file.then);
        file.then.reset();
        store->ranges.push_back({file.then_number, 0, 0});
        store->is_alone = true;
        return;
    }
    if (file.then->has_mode()) store->request.mutable_then()->set_mode(file.then->mode());
    if (file.then->has_uid()) store->request.mutable_then()->set_uid(file.then->uid());
    if (file.then->has_gid()) store->request.mutable_then()->set_gid(file.then->gid());
}

}  // namespace

// --- When ------------------------------------------------------------------------------------------------------------

void MountWrites::after_stored(uint64_t inode, const Call& call, Next next, Context& context) {
    if (written_to_.contains(inode)) mount_.calls.stall(call, context);
    after_stored(inode, std::move(next), context);
}

void MountWrites::after_stored(uint64_t inode, Next next, Context& context) {
    File* file = mount_.files.find_file(inode);
    if (file == nullptr || file->is_clean()) return next(context);
    file->waiters.push_back({file->written.next_number() - 1, std::move(next)});
    store(inode, context);
}

void MountWrites::drain(Next next, Context& context) {
    held_writes_.clear();  // They were never acknowledged.
    after_all_stored(0, std::move(next), context);
}

void MountWrites::after_all_stored(uint64_t directory, Next next, Context& context) {
    std::vector<uint64_t> inodes;
    for (const uint64_t inode : written_to_) {
        if (directory == 0 || mount_.kernel.last_name_of(inode).first == directory) inodes.push_back(inode);
    }
    const auto left = std::make_shared<size_t>(inodes.size() + 1);
    const Next stored = [left, next = std::move(next)](Context& turn) {
        if (--*left == 0) next(turn);
    };
    for (const uint64_t inode : inodes) after_stored(inode, stored, context);
    stored(context);
}

void MountWrites::note_dirty(uint64_t inode, Context& context) {
    written_to_.insert(inode);
    if (std::exchange(storing_soon_, true)) return;
    const auto due = [this](Context& turn) {
        storing_soon_ = false;
        store_everything(turn);
    };
    mount_.requests.after(kStoredAfterUs, due, context);
}

void MountWrites::store_everything(Context& context) {
    for (const uint64_t inode : written_to_) {
        mount_.files.at(inode).stores_all = true;
        store(inode, context);
    }
}

void MountWrites::store(uint64_t inode, Context& context) {
    File& file = mount_.files.at(inode);
    while (has_store_due(file)) {
        if (has_store_slot() || planted("overload-drops-writes")) {
            form_store(inode, file, context);
            continue;
        }
        // A file that a program waits for comes first. It may then be in the queue twice, which does no harm.
        if (!file.waiters.empty()) {
            if (waiting_for_slot_.empty() || waiting_for_slot_.front() != inode) waiting_for_slot_.push_front(inode);
        } else if (!file.waits_for_slot) {
            waiting_for_slot_.push_back(inode);
        }
        file.waits_for_slot = true;
        return;
    }
}

// --- Requests --------------------------------------------------------------------------------------------------------

void MountWrites::form_store(uint64_t inode, File& file, Context& context) {
    const uint64_t id = next_store_++;
    File::Store store;
    *store.request.mutable_at() = at_inode(inode);
    store.errors_before = file.error.count;
    bool takes_content = true;
    if (file.deferred) {
        takes_content = file.deferred->attempts == 0 && file.fits_first_store() &&
                        (file.deferred->is_closed || !file.waiters.empty());
        file.stores_all = file.stores_all || takes_content;
        if (takes_content) has_next_piece(file);
        mount_.delegations.add_create(file, &store.request, context);
    }
    if (takes_content && !file.ready.empty()) take_pieces(file, &store);
    store.is_alone = store.request.append() || file.deferred;
    if (takes_content) take_attributes(file, &store);
    ++store_count_;
    storing_bytes_ += store.bytes.size();
    file.stores.emplace(id, std::move(store));
    send_store(inode, id, context);
}

void MountWrites::send_store(uint64_t inode, uint64_t id, Context& context) {
    File& file = mount_.files.at(inode);
    File::Store& store = file.stores.at(id);
    store.is_sent = true;
    if (store.extends && file.stream == 0) file.stream = next_store_++;
    if (store.extends) store.request.set_stream(file.stream);
    store.request.set_fenced(mount_.locks.needs_fence(inode));
    if (store.request.fenced()) mount_.registration.begin_fenced();
    Message request = message_of(store.request, store.bytes);
    if (store.bytes.empty() && !store.request.has_deferred()) {
        pb::Mutation mutation;
        *mutation.mutable_set_attributes() = store.request.then();
        *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
        mutation.set_fenced(store.request.fenced());
        request = message_of(std::move(mutation));
    }
    // An append must not be applied twice, so the client library repeats it under one sequence number for any time.
    // A late copy of a create could undo later writes.
    uint64_t timeout_us = store.request.append() || store.request.has_deferred() ? kNoTimeoutUs : kStoreTimeoutUs;
    if (planted("append-repeated") || planted("outage-drops-writes")) timeout_us = mount_.settings.timeout_us();
    const auto stored = [this, inode, id, known = mount_.changes.now()](const Message& reply, Context& turn) {
        on_stored(inode, id, known, reply, turn);
    };
    mount_.requests.ask(std::move(request), stored, context, timeout_us);
}

void MountWrites::on_stored(uint64_t inode, uint64_t id, RecentChanges::Moment known, const Message& reply,
                            Context& context) {
    File& file = mount_.files.at(inode);  // It is open as long as something of it is not stored.
    File::Store& store = file.stores.at(id);
    store.is_sent = false;
    const bool was_fenced = store.request.fenced();
    if (was_fenced) mount_.registration.end_fenced();
    mount_.reads.forget_ahead(file);  // It may have been read while this was in flight.
    const pb::Status status = status_of_answer(reply);
    const bool is_refused = status.code() == pb::STATUS_RESOURCE_EXHAUSTED || status.code() == pb::STATUS_ECANCELED;
    const bool gives_up = planted("outage-drops-writes") || planted("overload-drops-writes");
    const bool is_repeatable = !store.request.append() || planted("append-repeated");
    const bool may_retry = (is_refused || (is_temporary(status) && is_repeatable)) && !gives_up;
    std::vector<Next> after_create;
    if (file.deferred && !may_retry) after_create = mount_.delegations.on_create_ended(inode, reply, context);
    if (status.code() == pb::STATUS_OK) {
        progress_us_ = context.now_us();
        const pb::Attributes& attributes = reply->has_client_write_reply() ? reply->client_write_reply().attributes()
                                                                           : reply->mutation_result().attributes();
        mount_.attributes.note_own_change(attributes, known, context);
        file.stored_size = attributes.size();
        // The kernel has cached appended bytes at the size that it knew.
        if (store.request.append() && reply->client_write_reply().offset() != store.ranges.front().offset &&
            !planted("misplaced-append-cached")) {
            mount_.watch.invalidate(inode, context);
            mount_.watch.send_invalidations(context);
        }
        end_store(file, id);
    } else if (may_retry && store.errors_before == file.error.count) {
        mount_.attributes.note_own_change(inode);
    } else if (may_retry) {  // The failure of another store has been reported for this one too.
        drop_store(inode, id, context);
    } else {
        const bool is_lock_lost = was_fenced && status.code() == pb::STATUS_ENOLCK;
        fail_writes(inode, is_lock_lost ? lost_lock_status() : status, context);
        if (is_lock_lost) mount_.registration.lose_registration(context);
    }
    if (was_fenced && !mount_.registration.is_registered()) mount_.registration.keep_files(context);
    if (const File* open = mount_.files.find_file(inode); open != nullptr && !open->stores.empty()) {
        const auto is_sent = [](const auto& other) { return other.second.is_sent; };
        if (std::ranges::none_of(open->stores, is_sent)) {
            mount_.requests.after(
                kRetryUs, [this, inode](Context& turn) { retry_stores(inode, turn); }, context);
        }
    }
    continue_storing(inode, context);
    for (const Next& next : after_create) next(context);
}

void MountWrites::end_store(File& file, uint64_t id) {
    const File::Store& store = file.stores.at(id);
    for (const File::Range& range : store.ranges) file.written.stored(range.number);
    written_bytes_ -= store.bytes.size();
    storing_bytes_ -= store.bytes.size();
    --store_count_;
    file.stores.erase(id);
}

// The attributes that were to go with the bytes are set by themselves: the mode may protect what is written later.
void MountWrites::drop_store(uint64_t inode, uint64_t id, Context& context) {
    File& file = mount_.files.at(inode);
    const File::Store& store = file.stores.at(id);
    if (store.request.has_then() && !store.bytes.empty()) {
        pb::SetAttributes attributes = store.request.then();
        if (file.then) {
            attributes.MergeFrom(*file.then);
        } else {
            file.then_number = file.written.reserve();
        }
        file.then = std::move(attributes);
        file.stores_all = true;
        note_dirty(inode, context);
    }
    end_store(file, id);
}

// All stores of the file are sent again in their order, as a new stream.
void MountWrites::retry_stores(uint64_t inode, Context& context) {
    File* file = mount_.files.find_file(inode);
    if (file == nullptr || std::ranges::any_of(file->stores, [](const auto& store) { return store.second.is_sent; })) {
        return;
    }
    file->stream = 0;
    for (const auto& [id, store] : file->stores) send_store(inode, id, context);
}

// Runs what a store of this file that has ended makes possible.
void MountWrites::continue_storing(uint64_t inode, Context& context) {
    while (!waiting_for_slot_.empty() && has_store_slot()) {
        const uint64_t next = waiting_for_slot_.front();
        waiting_for_slot_.pop_front();
        if (File* waiting = mount_.files.find_file(next)) {
            waiting->waits_for_slot = false;
            store(next, context);
        }
    }
    if (File* file = mount_.files.find_file(inode)) {
        const uint64_t oldest = file->written.oldest_number();
        const auto first_done = std::ranges::stable_partition(
            file->waiters, [oldest](const File::Waiter& waiter) { return waiter.number >= oldest; });
        std::vector<File::Waiter> done(std::make_move_iterator(first_done.begin()),
                                       std::make_move_iterator(first_done.end()));
        file->waiters.erase(first_done.begin(), first_done.end());
        store(inode, context);
        if (file->is_clean()) {
            written_to_.erase(inode);
            file->written_end = 0;
        }
        for (const File::Waiter& waiter : done) waiter.next(context);  // The file may be closed by that.
    }
    admit_held_writes(context);
}

}  // namespace sandstore
