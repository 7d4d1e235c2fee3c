// Open files and their bytes.
#include <algorithm>

#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr uint64_t kDayUs = uint64_t{24} * 3600 * 1'000'000;

pb::At at_inode(uint64_t inode) {
    pb::At at;
    at.set_inode(inode);
    return at;
}

}  // namespace

MountActor::File* MountActor::find_file(uint64_t inode) {
    const auto found = files_.find(inode);
    return found == files_.end() ? nullptr : found->second.get();
}

MountActor::Handle* MountActor::find_handle(const Call& call, uint64_t handle, Context& context) {
    const auto found = handles_.find(handle);
    if (found != handles_.end()) return &found->second;
    answer(call, make_status(pb::STATUS_EBADF), context);
    return nullptr;
}

// --- Opening and closing ---------------------------------------------------------------------------------------------

// The file counts as open from here on: what is removed meanwhile is kept for it.
uint64_t MountActor::make_handle(uint64_t inode, bool append, Context& context) {
    std::unique_ptr<File>& file = files_[inode];
    if (file == nullptr) file = std::make_unique<File>();
    if (file->handles++ == 0) file->opened_us = context.now_us();
    handles_[next_handle_] = {inode, append, {}};
    return next_handle_++;
}

void MountActor::drop_handle(uint64_t handle, Context& context) {
    const uint64_t inode = handles_.at(handle).inode;
    handles_.erase(handle);
    File* file = find_file(inode);
    if (--file->handles > 0) return;
    if (file->is_kept) closed_.push_back(inode);
    ahead_bytes_ -= file->ahead.bytes();
    files_.erase(inode);
    if (!closed_.empty() && !leaving_) keep_files(context);
}

void MountActor::open(const Call& call, const pb::OpenFile& request, Context& context) {
    if (request.directory()) return open_directory(call, request.inode(), context);
    if (request.has_create()) return create(call, request, context);
    const uint64_t handle = make_handle(request.inode(), request.append(), context);
    if (request.truncate()) return truncate_opened(call, handle, context);
    const auto ask_for_attributes = [this, call, handle, inode = request.inode(),
                                     writes = request.write()](Context& turn) {
        pb::Query query;
        *query.mutable_stat()->mutable_at() = at_inode(inode);
        ask(
            message_of(std::move(query)),
            [this, call, handle, writes](const Message& reply, Context& last) {
                const pb::Attributes& attributes = reply->query_result().attributes();
                pb::Status status = status_of_answer(reply);
                // Its name was looked up some time ago, and leads nowhere by now: the kernel looks again.
                if (status.code() == pb::STATUS_OK && attributes.links() == 0) status = make_status(pb::STATUS_ESTALE);
                if (writes && attributes.read_only()) status = make_status(pb::STATUS_EROFS);
                if (status.code() == pb::STATUS_OK) return finish_open(call, handle, attributes, last);
                drop_handle(handle, last);
                answer(call, status, last);
            },
            turn);
    };
    after_stored(request.inode(), ask_for_attributes, context);
}

void MountActor::truncate_opened(const Call& call, uint64_t handle, Context& context) {
    const uint64_t inode = handles_.at(handle).inode;
    const auto truncate = [this, call, handle, inode](Context& turn) {
        pb::Mutation mutation;
        *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
        mutation.mutable_set_attributes()->set_size(0);
        mutation.mutable_set_attributes()->set_drop_set_id(call.uid != 0);
        ask(
            message_of(std::move(mutation)),
            [this, call, handle, inode](const Message& reply, Context& last) {
                forget(inode);
                const pb::Status status = status_of_answer(reply);
                if (status.code() == pb::STATUS_OK) {
                    return finish_open(call, handle, reply->mutation_result().attributes(), last);
                }
                drop_handle(handle, last);
                answer(call, status, last);
            },
            turn);
    };
    after_stored(inode, truncate, context);
}

// Another client may remove it before the answer is here: what is removed is acknowledged only afterwards.
void MountActor::create(const Call& call, const pb::OpenFile& request, Context& context) {
    pb::Mutation mutation;
    *mutation.mutable_create_file() = request.create();
    mutation.set_uid(call.uid);
    mutation.set_gid(call.gid);
    mutation.set_umask(call.umask);
    creating_.insert(call.number);
    const auto opened = [this, call, truncate = request.truncate(), append = request.append()](const Message& reply,
                                                                                               Context& turn) {
        creating_.erase(call.number);
        learn_directory(call, reply, false);
        const pb::Status status = status_of_answer(reply);
        const pb::Attributes& attributes = reply->mutation_result().attributes();
        if (status.code() == pb::STATUS_OK) {
            const uint64_t handle = make_handle(attributes.inode(), append, turn);
            if (truncate && attributes.size() > 0) {
                truncate_opened(call, handle, turn);
            } else {
                finish_open(call, handle, attributes, turn);
            }
        } else {
            answer(call, status, turn);
        }
        if (!removed_.empty() && may_acknowledge()) keep_files(turn);
    };
    ask(message_of(std::move(mutation)), opened, context);
}

void MountActor::finish_open(const Call& call, uint64_t handle, const pb::Attributes& attributes, Context& context) {
    File* file = find_file(attributes.inode());
    const uint64_t read_us = attributes.access_time_us();
    const bool is_old = read_us <= std::max(attributes.modify_time_us(), attributes.change_time_us()) ||
                        read_us + kDayUs < context.wall_us();
    file->note_read = is_old && !settings_.no_access_times() && !settings_.read_only();
    pb::KernelReply reply;
    reply.set_handle(handle);
    const auto known = contents_.find(attributes.inode());
    reply.set_keep_pages(known != contents_.end() && known->second == attributes.change_time_us());
    if (contents_.size() >= kRememberedMax) contents_.clear();
    contents_[attributes.inode()] = attributes.change_time_us();
    reply.set_remember_ms(remember_ms(call));
    learn(attributes);
    file->attributes = attributes;
    file->names = call.names;
    *reply.mutable_attributes() = attributes;
    answer(call, std::move(reply), context);
}

void MountActor::close(const Call& call, const pb::CloseFile& request, Context& context) {
    if (listings_.erase(request.handle()) > 0) return answer(call, pb::Status(), context);
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    const auto closed = [this, call, number = request.handle()](Context& turn) {
        drop_handle(number, turn);
        answer(call, pb::Status(), turn);
    };
    const auto stored = [this, inode, closed, request](Context& turn) {
        if (!request.unlock()) return closed(turn);
        unlock_all_of(inode, request.lock_owner(), true, closed, turn);
    };
    after_stored(inode, stored, context);
}

// --- Reading ---------------------------------------------------------------------------------------------------------

void MountActor::read(const Call& call, const pb::ReadFile& request, Context& context) {
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    File* file = find_file(inode);
    if (file->note_read) note_read(inode, context);
    const WaitingRead read{call, request.offset(), request.length()};
    const auto go_on = [this, inode, read](Context& turn) {
        if (File* open = find_file(inode)) read_on(*open, inode, read, turn);
    };
    if (file->is_clean()) return go_on(context);
    after_stored(inode, go_on, context);
}

void MountActor::read_on(File& file, uint64_t inode, WaitingRead read, Context& context) {
    const uint64_t before = file.ahead.bytes();
    const bool goes_on = file.ahead.goes_on(read.offset, read.length);
    const bool has_room = ahead_bytes_ < kAheadBytesMax && settings_.ahead_bytes() > 0;
    if (!goes_on || !has_room) {
        ahead_bytes_ += file.ahead.bytes() - before;
        return read_directly(inode, read, context);
    }
    for (const uint64_t offset : file.ahead.wanted(read.offset, read.length, settings_.ahead_bytes())) {
        read_block(inode, offset, context);
    }
    std::optional<Payload> bytes = file.ahead.get(read.offset, read.length);
    ahead_bytes_ += file.ahead.bytes() - before;
    if (bytes) return answer(read.call, pb::KernelReply(), context, std::move(*bytes));
    file.reads.push_back(std::move(read));
}

Message MountActor::read_request(uint64_t inode, uint64_t offset, uint64_t length, const Context& context) const {
    pb::ClientRead read;
    *read.mutable_at() = at_inode(inode);
    read.set_offset(offset);
    read.set_length(length);
    const uint64_t open_ms = (context.now_us() - files_.at(inode)->opened_us) / 1000;
    read.set_max_age_ms(std::min(open_ms, kReadAgeMs));
    return message_of(std::move(read));
}

void MountActor::read_directly(uint64_t inode, const WaitingRead& read, Context& context) {
    ask(
        read_request(inode, read.offset, read.length, context),
        [this, call = read.call](Message reply, Context& turn) {
            pb::KernelReply answered;
            *answered.mutable_status() = status_of_answer(reply);
            answer(call, std::move(answered), turn, std::move(reply.payload));
        },
        context);
}

void MountActor::read_block(uint64_t inode, uint64_t offset, Context& context) {
    const uint64_t generation = find_file(inode)->ahead.generation();
    ask(
        read_request(inode, offset, ReadAhead::kBlockBytes, context),
        [this, inode, offset, generation](Message reply, Context& turn) {
            on_block(inode, offset, generation, std::move(reply), turn);
        },
        context);
}

void MountActor::on_block(uint64_t inode, uint64_t offset, uint64_t generation, Message reply, Context& context) {
    File* file = find_file(inode);
    if (file == nullptr) return;
    const uint64_t before = file->ahead.bytes();
    const bool good = status_of_answer(reply).code() == pb::STATUS_OK;
    if (good) file->ahead.put(offset, generation, std::move(reply.payload));
    if (!good && generation == file->ahead.generation()) file->ahead.forget();
    std::vector<WaitingRead> waiting;
    waiting.swap(file->reads);
    for (WaitingRead& read : waiting) {
        std::optional<Payload> bytes = file->ahead.get(read.offset, read.length);
        if (bytes) {
            answer(read.call, pb::KernelReply(), context, std::move(*bytes));
        } else if (generation == file->ahead.generation()) {
            // Later ones may have been read first, and taken for a sign that this place was passed.
            for (const uint64_t missing : file->ahead.wanted(read.offset, read.length, 0)) {
                read_block(inode, missing, context);
            }
            file->reads.push_back(std::move(read));
        } else {  // What was read ahead is out of date.
            read_directly(inode, read, context);
        }
    }
    ahead_bytes_ += file->ahead.bytes() - before;
}

// As relatime does: only now and then, and nobody waits for it.
void MountActor::note_read(uint64_t inode, Context& context) {
    find_file(inode)->note_read = false;
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
    mutation.mutable_set_attributes()->set_access_time_now(true);
    mutation.mutable_set_attributes()->set_was_read(true);
    ask(
        message_of(std::move(mutation)), [](const Message&, Context&) {}, context);
}

// --- Writing ---------------------------------------------------------------------------------------------------------

void MountActor::write(const Call& call, const pb::WriteFile& request, const Payload& bytes, Context& context) {
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    File& file = *find_file(inode);
    if (!file.written.takes(handle->append)) {
        const auto again = [this, call, request, bytes](Context& turn) { write(call, request, bytes, turn); };
        return after_stored(inode, again, context);
    }
    contents_.erase(inode);
    forget_ahead(file);
    if (file.then) {  // Its time is now that of this write.
        file.then->clear_modify_time_us();
        file.then->clear_modify_time_rest_ns();
    }
    const Payload flat = bytes.flat();
    const std::string_view view = flat.flat_view();
    const size_t grown = handle->append ? file.written.append(view) : file.written.write(request.offset(), view);
    written_bytes_ += grown;
    written_to_.insert(inode);
    if (written_bytes_ > settings_.write_bytes_max()) {
        held_writes_.push_back(call);
        return store_everything(context);
    }
    store(inode, false, context);
    if (!storing_soon_) {
        storing_soon_ = true;
        context.arm_timer(kStoredAfterUs, kStoreTimer);
    }
    answer(call, pb::Status(), context);
}

void MountActor::store_everything(Context& context) {
    const std::vector<uint64_t> inodes(written_to_.begin(), written_to_.end());
    for (const uint64_t inode : inodes) store(inode, true, context);
}

bool MountActor::has_next(File& file, bool all) {
    if (!file.ready.empty()) return true;
    std::optional<WriteBuffer::Piece> piece = file.written.take(all || !file.waiting.empty());
    if (!piece) return false;
    file.ready.push_back(std::move(*piece));
    return true;
}

// What overlaps with something on its way comes after it, and so does all that is appended, and the last piece when
// attributes go along.
bool MountActor::may_store_next(const File& file) {
    const WriteBuffer::Piece& next = file.ready.front();
    const uint64_t end = next.offset + next.bytes.size();
    const bool is_last = file.ready.size() == 1 && file.written.empty();
    const bool is_alone = next.append || (is_last && file.then);
    return std::ranges::none_of(file.storing, [&](const Storing& other) {
        return is_alone || other.is_alone || (next.offset < other.end && other.offset < end);
    });
}

void MountActor::store(uint64_t inode, bool all, Context& context) {
    File& file = *find_file(inode);
    while (file.stores < kStoresInParallel && has_next(file, all) && may_store_next(file)) {
        std::vector<WriteBuffer::Piece> pieces;
        uint64_t bytes = 0;
        do {  // Short ones go in one step, which costs hardly more than the first of them: databases write such.
            pieces.push_back(std::move(file.ready.front()));
            file.ready.pop_front();
            bytes += pieces.back().bytes.size();
            const WriteBuffer::Piece& last = pieces.back();
            const bool is_full = last.append || last.bytes.size() > kShortBytes || pieces.size() == kPiecesPerStore;
            if (is_full || !has_next(file, all) || !may_store_next(file)) break;
            const WriteBuffer::Piece& next = file.ready.front();
            if (next.append || next.bytes.size() > kShortBytes || next.offset < last.offset + last.bytes.size()) break;
        } while (true);
        store_pieces(inode, std::move(pieces), bytes, context);
    }
}

void MountActor::store_pieces(uint64_t inode, std::vector<WriteBuffer::Piece> pieces, uint64_t bytes,
                              Context& context) {
    File& file = *find_file(inode);
    ++file.stores;
    pb::ClientWrite write;
    *write.mutable_at() = at_inode(inode);
    write.set_append(pieces.front().append);
    const bool is_last = file.ready.empty() && file.written.empty();
    if (is_last && file.then) *write.mutable_then() = *std::exchange(file.then, std::nullopt);
    std::vector<Storing> storing;
    std::string content = std::move(pieces.front().bytes);
    uint64_t length = content.size();
    for (const WriteBuffer::Piece& piece : pieces) {
        if (!storing.empty()) {
            length = piece.bytes.size();
            content.append(piece.bytes);
        }
        storing.push_back({piece.number, piece.offset, piece.offset + length, piece.append || write.has_then()});
        if (pieces.size() == 1) break;
        pb::FileRange* range = write.add_ranges();
        range->set_offset(piece.offset);
        range->set_length(length);
    }
    if (pieces.size() == 1 && !write.append()) write.set_offset(pieces.front().offset);
    file.storing.insert(file.storing.end(), storing.begin(), storing.end());
    ask(
        message_of(std::move(write), Payload(std::move(content))),
        [this, inode, storing = std::move(storing), bytes, names = names_changed_](const Message& reply,
                                                                                   Context& turn) {
            File& stored = *find_file(inode);  // It is open as long as something of it is not stored.
            if (!stored.then) {
                stored.attributes = reply->client_write_reply().attributes();
                stored.names = names;
            }
            on_stored(inode, storing, bytes, reply, turn);
        },
        context);
}

void MountActor::on_stored(uint64_t inode, const std::vector<Storing>& pieces, uint64_t bytes, const Message& reply,
                           Context& context) {
    File* file = find_file(inode);
    --file->stores;
    for (const Storing& piece : pieces) {
        std::erase_if(file->storing, [&piece](const Storing& other) {
            return other.number == piece.number && other.offset == piece.offset;
        });
        file->written.stored(piece.number);
    }
    written_bytes_ -= bytes;
    forget_ahead(*file);  // It may have been read while this was on its way.
    const pb::Status status = status_of_answer(reply);
    if (status.code() != pb::STATUS_OK) {
        context.warn("Cannot store buffered writes", {{"inode", inode}, {"why", status.message()}});
        for (auto& [number, handle] : handles_) {
            if (handle.inode == inode) handle.failure = status;
        }
    }
    store(inode, false, context);
    if (file->is_clean()) written_to_.erase(inode);
    std::vector<Stored> done;
    const uint64_t oldest = file->written.oldest_number();
    const auto first_done = std::ranges::stable_partition(
        file->waiting, [oldest](const Stored& waiting) { return waiting.number >= oldest; });
    std::ranges::move(first_done, std::back_inserter(done));
    file->waiting.erase(first_done.begin(), first_done.end());
    for (const Stored& waiting : done) waiting.next(context);  // The file may be closed by that.
    while (!held_writes_.empty() && written_bytes_ <= settings_.write_bytes_max()) {
        answer(held_writes_.front(), pb::Status(), context);
        held_writes_.pop_front();
    }
}

void MountActor::after_stored(uint64_t inode, Next next, Context& context) {
    File* file = find_file(inode);
    if (file == nullptr || file->is_clean()) return next(context);
    file->waiting.push_back({file->written.next_number() - 1, std::move(next)});
    store(inode, true, context);
}

void MountActor::tell_failure(const Call& call, uint64_t handle, Context& context) {
    const auto found = handles_.find(handle);
    answer(call, found == handles_.end() ? pb::Status() : std::exchange(found->second.failure, {}), context);
}

void MountActor::sync(const Call& call, uint64_t handle, Context& context) {
    if (listings_.contains(handle)) return answer(call, pb::Status(), context);  // Names are stored when they are made.
    const Handle* found = find_handle(call, handle, context);
    if (found == nullptr) return;
    after_stored(
        found->inode, [this, call, handle](Context& turn) { tell_failure(call, handle, turn); }, context);
}

void MountActor::flush(const Call& call, const pb::FlushFile& request, Context& context) {
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    const auto stored = [this, call, inode, request](Context& turn) {
        const auto told = [this, call, number = request.handle()](Context& last) { tell_failure(call, number, last); };
        unlock_all_of(inode, request.lock_owner(), false, told, turn);
    };
    after_stored(inode, stored, context);
}

}  // namespace sandstore
