#include "actors/mount/mount_reads.h"

#include <algorithm>
#include <utility>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void MountReads::read(const Call& call, const pb::ReadFile& request, Context& context) {
    const Handle* handle = mount_.files.find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    if (mount_.locks.has_lost_lock(inode, request.handle()))
        return mount_.calls.answer(call, lost_lock_status(), context);
    File* file = mount_.files.find_file(inode);
    file->note_reader(request.handle(), call.thread);
    file->may_cache_end = true;
    if (file->notes_read) note_read(inode, context);
    const File::Read read{call, request.offset(), request.length(), request.fills_cache(), request.handle()};
    mount_.sizes.note_read(inode, read);
    const auto go_on = [this, inode, read](Context& turn) {
        if (!mount_.calls.has_ended(read.call)) read_on(mount_.files.at(inode), inode, read, turn);
    };
    if (file->is_clean()) return go_on(context);
    mount_.writes.after_stored(inode, call, go_on, context);
}

void MountReads::read_on(File& file, uint64_t inode, File::Read read, Context& context) {
    const uint64_t before = file.ahead.bytes();
    const bool goes_on = file.ahead.goes_on(read.offset, read.length, mount_.settings.ahead_bytes());
    pass_credit(file, read);
    const bool has_room = ahead_bytes_ < kAheadBytesMax && mount_.settings.ahead_bytes() > 0;
    if (!goes_on || !has_room || file.is_damaged) {
        ahead_bytes_ += file.ahead.bytes() - before;
        return read_directly(inode, read, context);
    }
    const uint64_t window_bytes = std::min(mount_.settings.ahead_bytes(), file.ahead.earned_bytes());
    for (const uint64_t offset : file.ahead.wanted(read.offset, read.length, window_bytes)) {
        read_block(inode, offset, context);
    }
    std::optional<Payload> bytes = file.ahead.get(read.offset, read.length);
    ahead_bytes_ += file.ahead.bytes() - before;
    if (bytes) return answer_read(inode, read, std::move(*bytes), context);
    file.reads.push_back(std::move(read));
}

// Programs such as cp and tar read one whole file after another, so the next file starts with the previous one's
// read-ahead. Its first read does not use that yet, since a program may only want the header.
void MountReads::pass_credit(File& file, const File::Read& read) {
    if (file.stored_size < ReadAhead::kBlockBytes) return;
    if (read.offset == 0) {
        file.ahead.credit(std::exchange(credit_bytes_, 0));
    } else if (read.offset + read.length >= file.stored_size && file.ahead.earned_bytes() >= ReadAhead::kBlockBytes) {
        credit_bytes_ = file.ahead.earned_bytes();
    }
}

Message MountReads::read_request(uint64_t inode, uint64_t offset, uint64_t length, const Context& context) const {
    pb::ClientRead read;
    *read.mutable_at() = at_inode(inode);
    read.set_offset(offset);
    read.set_length(length);
    const uint64_t unchanged_ms = (context.now_us() - mount_.files.at(inode).changed_us) / 1000;
    read.set_max_age_ms(planted("extents-outlive-invalidation") ? kReadAgeMs : std::min(unchanged_ms, kReadAgeMs));
    return message_of(std::move(read));
}

void MountReads::read_directly(uint64_t inode, const File::Read& read, Context& context) {
    mount_.requests.ask(
        read_request(inode, read.offset, read.length, context),
        [this, inode, read](Message reply, Context& turn) {
            const pb::Status status = status_of_answer(reply);
            if (status.code() != pb::STATUS_OK) return mount_.calls.answer(read.call, status, turn);
            answer_read(inode, read, std::move(reply.payload), turn);
        },
        context);
}

void MountReads::read_block(uint64_t inode, uint64_t offset, Context& context) {
    const File& file = mount_.files.at(inode);
    mount_.requests.ask(
        read_request(inode, offset, ReadAhead::kBlockBytes, context),
        [this, inode, offset, generation = file.ahead.generation(), opened = file.first_handle](Message reply,
                                                                                                Context& turn) {
            // Generations start over when the file is opened again.
            const File* current = mount_.files.find_file(inode);
            if (current == nullptr || current->first_handle != opened) return;
            on_block(inode, offset, generation, std::move(reply), turn);
        },
        context);
}

void MountReads::on_block(uint64_t inode, uint64_t offset, uint64_t generation, Message reply, Context& context) {
    File* file = &mount_.files.at(inode);
    const uint64_t before = file->ahead.bytes();
    const bool good = status_of_answer(reply).code() == pb::STATUS_OK;
    if (status_of_answer(reply).code() == pb::STATUS_EIO) file->is_damaged = true;
    if (good) file->ahead.put(offset, generation, std::move(reply.payload));
    if (!good && generation == file->ahead.generation()) file->ahead.forget();
    std::vector<File::Read> waiting;
    waiting.swap(file->reads);
    for (File::Read& read : waiting) {
        std::optional<Payload> bytes = file->ahead.get(read.offset, read.length);
        if (bytes) {
            answer_read(inode, read, std::move(*bytes), context);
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

void MountReads::answer_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context) {
    if (bytes.size() < read.length && read.fills_cache)
        return mount_.sizes.answer_short_read(inode, read, std::move(bytes), context);
    mount_.calls.answer(read.call, pb::KernelReply(), context, std::move(bytes));
}

void MountReads::read_again(uint64_t inode, const File::Read& read, Context& context) {
    const auto stored = [this, inode, read](Context& turn) {
        if (mount_.calls.has_ended(read.call)) return;
        mount_.files.at(inode).changed_us = turn.now_us();
        read_directly(inode, read, turn);
    };
    mount_.writes.after_stored(inode, stored, context);
}

// As relatime does: only now and then, and nobody waits for it.
void MountReads::note_read(uint64_t inode, Context& context) {
    mount_.files.find_file(inode)->notes_read = false;
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
    mutation.mutable_set_attributes()->set_access_time_now(true);
    mutation.mutable_set_attributes()->set_was_read(true);
    mount_.attributes.forget(inode);
    mount_.requests.ask(
        message_of(std::move(mutation)), [this, inode](const Message&, Context&) { mount_.attributes.forget(inode); },
        context);
}

void MountReads::forget_ahead(File& file) {
    ahead_bytes_ -= file.ahead.bytes();
    file.ahead.forget();
}

}  // namespace sandstore
