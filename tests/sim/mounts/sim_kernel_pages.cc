// The part of SimKernel whose threads overlap: sizes, pages, and the steps by which the mount changes them.
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/mounts/sim_kernel.h"

namespace sandstore {

namespace {

constexpr uint64_t kThreadWaitUs = 150'000'000;

}  // namespace

void SimKernel::later(std::function<void()> next) {
    cluster_.runtime().schedule(1 + random_.below(random_.below(8) == 0 ? 3000 : 100), std::move(next), id_);
}

pb::KernelReply SimKernel::wait_for(const std::function<void(Done)>& start) {
    const auto reply = std::make_shared<std::optional<pb::KernelReply>>();
    start([reply](const Message& given) { *reply = given->kernel_reply(); });
    if (!cluster_.runtime().run_until([&reply] { return reply->has_value(); }, kThreadWaitUs))
        throw MountViolation("a request of the kernel was never answered");
    return **reply;
}

// Without `done`, the pages are dropped at once.
void SimKernel::adopt(const pb::KernelReply& reply, uint64_t version, std::function<void()> done) {
    const uint64_t number = reply.attributes().inode();
    const auto found = inodes_.find(number);
    if (found == inodes_.end() || found->second.version > version) return done ? done() : void();
    Inode& inode = found->second;
    const bool is_resized = inode.attributes.size() != reply.attributes().size();
    inode.attributes = reply.attributes();
    inode.attributes_until_us = until(reply);
    inode.version = ++version_;
    check_pages(number);
    if (!is_resized) return done ? done() : void();
    if (done) return drop_pages(number, 0, UINT64_MAX, std::move(done));
    std::erase_if(inode.pages, [&inode](const auto& page) { return !inode.dirty.contains(page.first); });
}

// One page after the other, waiting for each that is being read.
void SimKernel::drop_pages(uint64_t inode, uint64_t first, uint64_t last, std::function<void()> done) {
    later([this, inode, first, last, done = std::move(done)] {
        const auto found = inodes_.find(inode);
        if (found == inodes_.end()) return done();
        Inode& cached = found->second;
        const auto locked = cached.reading.lower_bound(first);
        const bool waits = locked != cached.reading.end() && *locked <= last;
        std::erase_if(cached.pages, [&](const auto& page) {
            return page.first >= first && page.first <= (waits ? *locked : last) && !cached.dirty.contains(page.first);
        });
        waits ? drop_pages(inode, *locked, last, done) : done();
    });
}

void SimKernel::begin_getattr(uint64_t inode, bool is_own, Done done) {
    pb::KernelCall request;
    request.set_is_own(is_own);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(inode);
    begin(std::move(request), {}, [this, version = version_, done = std::move(done)](const Message& reply) {
        adopt(reply->kernel_reply(), version, [done, kept = reply->kernel_reply()] { done(message_of(kept)); });
    });
}

void SimKernel::begin_fill(const File& file, uint64_t page, Done done) {
    inodes_.at(file.inode).reading.insert(page);
    pb::KernelCall request;
    request.mutable_read()->set_handle(file.handle);
    request.mutable_read()->set_offset(page * kPageBytes);
    request.mutable_read()->set_length(kPageBytes);
    request.mutable_read()->set_fills_cache(true);
    begin(std::move(request), {}, [this, file, page, version = version_, done = std::move(done)](const Message& reply) {
        Inode& inode = inodes_.at(file.inode);
        inode.reading.erase(page);
        if (reply->kernel_reply().status().code() != pb::STATUS_OK) return done(reply);
        const uint64_t end = page * kPageBytes + reply.payload.size();
        if (reply.payload.size() < kPageBytes && end < inode.attributes.size() && inode.version <= version) {
            inode.attributes.set_size(end);
            inode.version = ++version_;
        }
        (inode.pages[page] = reply.payload.to_string()).resize(kPageBytes);
        check_pages(file.inode);
        done(reply);
    });
}

void SimKernel::run_step(const Message& request) {
    const auto run = [this, asker = reply_to(request), step = request->forget_cached().step()] {
        pb::KernelReply reply;
        const auto found = inodes_.find(step.inode());
        if (found == inodes_.end()) {
            reply.mutable_status()->set_code(pb::STATUS_ENOENT);
        } else {
            *reply.mutable_attributes() = found->second.attributes;
        }
        const auto done = [this, asker, reply] {
            later([this, asker, reply] {
                cluster_.runtime().node(id_)->reply(asker, {pb::PORT_KERNEL, 0}, message_of(reply));
            });
        };
        if (found == inodes_.end() || step.kind() == pb::InodeStep::PROBE) return done();
        if (step.kind() == pb::InodeStep::REFRESH)
            return begin_getattr(step.inode(), true, [done](const Message&) { done(); });
        if (step.kind() == pb::InodeStep::LOCK) {
            pb::KernelCall lock;
            lock.set_is_own(true);
            lock.mutable_change()->mutable_set_extended_attribute()->mutable_at()->set_inode(step.inode());
            begin(std::move(lock), {}, [done](const Message&) { done(); });
            return;
        }
        if (step.only_if_mapped() && found->second.dirty.empty()) return done();
        invalidate_attributes(step.inode());
        const uint64_t last = step.length() == 0 ? UINT64_MAX : (step.offset() + step.length() - 1) / kPageBytes;
        drop_pages(step.inode(), step.offset() / kPageBytes, last, done);
    };
    // Sometimes the file changes again in the meantime.
    cluster_.runtime().schedule(random_.below(random_.below(3) == 0 ? 50'000 : 100), run, id_);
}

// --- Overlapping readers

void SimKernel::start_readers(const File& file, int count) {
    read_inode_ = file.inode;
    for (readers_ = 0; readers_ < count; ++readers_) run_reader(file, readers_ % 2 == 1);
}

void SimKernel::stop_readers() {
    read_inode_ = 0;
    if (!cluster_.runtime().run_until([this] { return readers_ == 0; }, kThreadWaitUs))
        throw MountViolation("a request of the kernel was never answered");
    if (!readers_fault_.empty()) throw MountViolation(readers_fault_);
}

void SimKernel::run_reader(const File& file, bool stats) {
    const Done next = [this, file, stats](const Message& reply) {
        const pb::StatusCode code = reply->kernel_reply().status().code();
        if (code != pb::STATUS_OK) readers_fault_ = str_cat("a reader failed with ", pb::StatusCode_Name(code));
        run_reader(file, stats);
    };
    later([this, file, stats, next] {
        if (read_inode_ == 0) {
            --readers_;
            return;
        }
        Inode& inode = inodes_.at(file.inode);
        // It may have looked at the size before that fell.
        const uint64_t page = random_.below(inode.attributes.size() / kPageBytes + 2);
        if (stats && inode.attributes_until_us == 0 && random_.below(4) == 0)
            return begin_getattr(file.inode, false, next);
        if (random_.below(8) == 0) inode.pages.erase(page);
        inode.pages.contains(page) || inode.reading.contains(page) ? run_reader(file, stats)
                                                                   : begin_fill(file, page, next);
    });
}

void SimKernel::check_pages(uint64_t inode) {
    if (inode != read_inode_) return;
    for (const auto& [page, bytes] : inodes_.at(inode).pages) {
        const size_t zero = bytes.find('\0');
        if (zero != std::string::npos && page * kPageBytes + zero < inodes_.at(inode).attributes.size())
            readers_fault_ = "a reader got zeros that nobody wrote";
    }
}

}  // namespace sandstore
