// Reading open files, with read-ahead.
#include <algorithm>

#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

void MountActor::read(const Call& call, const pb::ReadFile& request, Context& context) {
    const Handle* handle = find_handle(call, request.handle(), context);
    if (handle == nullptr) return;
    const uint64_t inode = handle->inode;
    if (has_lost_lock(inode, request.handle())) return answer(call, lost_lock_status(), context);
    const File* file = find_file(inode);
    if (file->notes_read) note_read(inode, context);
    const File::Read read{call, request.offset(), request.length()};
    const auto go_on = [this, inode, read](Context& turn) {
        if (!has_ended(read.call)) read_on(files_.at(inode), inode, read, turn);
    };
    if (file->is_clean()) return go_on(context);
    after_stored(inode, call, go_on, context);
}

void MountActor::read_on(File& file, uint64_t inode, File::Read read, Context& context) {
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
    const uint64_t unchanged_ms = (context.now_us() - files_.at(inode).changed_us) / 1000;
    read.set_max_age_ms(planted("extents-outlive-invalidation") ? kReadAgeMs : std::min(unchanged_ms, kReadAgeMs));
    return message_of(std::move(read));
}

void MountActor::read_directly(uint64_t inode, const File::Read& read, Context& context) {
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
    std::vector<File::Read> waiting;
    waiting.swap(file->reads);
    for (File::Read& read : waiting) {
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
    find_file(inode)->notes_read = false;
    pb::Mutation mutation;
    *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
    mutation.mutable_set_attributes()->set_access_time_now(true);
    mutation.mutable_set_attributes()->set_was_read(true);
    attributes_.erase(inode);
    ask(
        message_of(std::move(mutation)), [this, inode](const Message&, Context&) { attributes_.erase(inode); },
        context);
}

void MountActor::forget_ahead(File& file) {
    ahead_bytes_ -= file.ahead.bytes();
    file.ahead.forget();
}

}  // namespace sandstore
