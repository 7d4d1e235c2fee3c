// The part of SimKernel whose threads overlap: sizes, pages, and the programs that read them.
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
    if (inode.write_end > inode.attributes.size()) return done ? done() : void();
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
void SimKernel::drop_pages(uint64_t inode, uint64_t first, uint64_t last, std::function<void()> done,
                           std::function<void()> on_locked) {
    later([this, inode, first, last, done = std::move(done), on_locked = std::move(on_locked)] {
        const auto found = inodes_.find(inode);
        if (found == inodes_.end()) return done();
        Inode& cached = found->second;
        const auto locked = cached.reading.lower_bound(first);
        const bool waits = locked != cached.reading.end() && *locked <= last;
        std::erase_if(cached.pages, [&](const auto& page) {
            return page.first >= first && page.first <= (waits ? *locked : last) && !cached.dirty.contains(page.first);
        });
        if (waits && on_locked) on_locked();
        waits ? drop_pages(inode, *locked, last, done) : done();
    });
}

void SimKernel::begin_getattr(uint64_t inode, bool is_own, Done done, uint32_t thread) {
    pb::KernelCall request;
    request.set_thread(thread);
    request.set_is_own(is_own);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(inode);
    begin(std::move(request), {}, [this, version = version_, done = std::move(done)](const Message& reply) {
        adopt(reply->kernel_reply(), version, [done, kept = reply->kernel_reply()] { done(message_of(kept)); });
    });
}

void SimKernel::begin_fill(const File& file, uint64_t page, Done done, uint32_t thread) {
    inodes_.at(file.inode).reading.insert(page);
    pb::KernelCall request;
    request.set_thread(thread);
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
        ++inode.fills[page];
        (inode.pages[page] = reply.payload.to_string()).resize(kPageBytes);
        check_pages(file.inode);
        done(reply);
    });
}

// --- Overlapping readers

void SimKernel::start_readers(const File& file, int count) {
    read_inode_ = file.inode;
    for (readers_ = 0; readers_ < count; ++readers_) run_reader(file, next_thread_++, readers_ % 2 == 1);
}

void SimKernel::stop_readers() {
    read_inode_ = 0;
    visited_path_.clear();
    if (!cluster_.runtime().run_until([this] { return readers_ == 0; }, kThreadWaitUs))
        throw MountViolation("a request of the kernel was never answered");
    if (!readers_fault_.empty()) throw MountViolation(readers_fault_);
}

void SimKernel::run_reader(const File& file, uint32_t thread, bool stats) {
    const Done next = [this, file, thread, stats](const Message& reply) {
        note_reader_failure(reply);
        run_reader(file, thread, stats);
    };
    later([this, file, thread, stats, next] {
        if (read_inode_ == 0) {
            --readers_;
            return;
        }
        Inode& inode = inodes_.at(file.inode);
        // It may have looked at the size before that fell.
        const uint64_t page = random_.below(inode.attributes.size() / kPageBytes + 2);
        if (stats && inode.attributes_until_us == 0 && random_.below(4) == 0)
            return begin_getattr(file.inode, false, next, thread);
        if (random_.below(8) == 0 && !has_slow_reader(file.inode, page)) inode.pages.erase(page);
        inode.pages.contains(page) || inode.reading.contains(page) ? run_reader(file, thread, stats)
                                                                   : begin_fill(file, page, next, thread);
    });
}

// --- Readers that come and go

void SimKernel::start_visitors(const std::string& path, int count) {
    visit_instead(path, 0);
    for (readers_ = 0; readers_ < count; ++readers_) run_visitor();
}

void SimKernel::visit_instead(const std::string& path, uint64_t size_min) {
    visited_path_ = "/" + path;
    visited_size_min_ = size_min;
}

bool SimKernel::note_reader_failure(const Message& reply) {
    const pb::StatusCode code = reply->kernel_reply().status().code();
    if (code != pb::STATUS_OK) readers_fault_ = str_cat("a reader failed with ", pb::StatusCode_Name(code));
    return code != pb::STATUS_OK;
}

void SimKernel::run_visitor() {
    const auto visit = [this] {
        if (visited_path_.empty()) {
            --readers_;
            return;
        }
        begin_walk(kRoot, visited_path_, false, [this, size_min = visited_size_min_](uint64_t inode) {
            if (inode == 0) return run_visitor();  // It was renamed.
            // The check of permissions needs the attributes.
            after_attributes(inode, [this, inode, size_min] { open_as_visitor(inode, size_min); });
        });
    };
    cluster_.runtime().schedule(random_.below(random_.below(2) == 0 ? 1000 : 20'000), visit, id_);
}

void SimKernel::after_attributes(uint64_t inode, std::function<void()> next) {
    if (inodes_.at(inode).attributes_until_us > now_us()) return next();
    begin_getattr(inode, false, [this, next = std::move(next)](const Message& reply) {
        note_reader_failure(reply);
        next();
    });
}

void SimKernel::open_as_visitor(uint64_t inode, uint64_t size_min) {
    pb::KernelCall request;
    request.mutable_open()->set_inode(inode);
    request.mutable_open()->set_read(true);
    begin(std::move(request), {}, [this, inode, size_min](const Message& reply) {
        if (note_reader_failure(reply)) {
            unreference(inode);
            return run_visitor();
        }
        ++inodes_.at(inode).descriptors;
        if (!reply->kernel_reply().keep_pages()) inodes_.at(inode).pages.clear();
        const File file{.inode = inode, .handle = reply->kernel_reply().handle()};
        after_attributes(inode, [this, file, size_min] { read_as_visitor(file, 0, size_min); });
    });
}

// Reads from this page to the end, and closes the file.
void SimKernel::read_as_visitor(const File& file, uint64_t page, uint64_t size_min) {
    Inode& inode = inodes_.at(file.inode);
    const uint64_t size = inode.attributes.size();
    for (; page * kPageBytes < size && inode.pages.contains(page); ++page) {
        if (inode.pages.at(page).find('\0') < size - page * kPageBytes)
            readers_fault_ = "a reader got zeros that nobody wrote";
    }
    if (page * kPageBytes < size && readers_fault_.empty()) {
        const auto again = [this, file, page, size_min] { read_as_visitor(file, page, size_min); };
        if (inode.reading.contains(page)) return later(again);
        return begin_fill(file, page, [this, again](const Message& reply) {
            note_reader_failure(reply);
            again();
        });
    }
    if (size < size_min && readers_fault_.empty()) readers_fault_ = "close-to-open: a reader got an old size";
    --inode.descriptors;
    pb::KernelCall request;
    request.mutable_close()->set_handle(file.handle);
    begin(std::move(request), {}, [this, file](const Message&) {
        unreference(file.inode);
        run_visitor();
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
