// The part of SimKernel that carries out pb::InodeStep as net/fuse/inode_steps.cc does, and the overlapping lookups
// that a step causes when it finds no descriptor.
#include <algorithm>
#include <memory>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/names.h"
#include "runtime/text.h"
#include "tests/sim/mounts/sim_kernel.h"

namespace sandstore {

namespace {

constexpr uint64_t kEvictionMaxUs = 50'000;
constexpr uint64_t kBlockedDropUs = 500;  // Until the mount notices that a drop waits for a page.

}  // namespace

void SimKernel::begin_lookup(const Name& name, bool is_own, const Found& found) {
    const auto cached = entries_.find(name);
    const uint64_t revalidated = cached == entries_.end() ? 0 : cached->second;
    if (revalidated == 0 && locked_directories_.contains(name.first)) {
        return cluster_.runtime().schedule(
            1000, [this, name, is_own, found] { begin_lookup(name, is_own, found); }, id_);
    }
    if (revalidated == 0) locked_directories_.insert(name.first);
    if (revalidated != 0) ++inodes_.at(revalidated).references;
    pb::KernelCall request;
    request.set_is_own(is_own);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(name.first);
    request.mutable_question()->mutable_stat()->mutable_at()->set_path(name.second);
    request.mutable_question()->mutable_stat()->mutable_at()->set_no_follow(true);
    begin(std::move(request), {}, [this, name, is_own, found, revalidated, version = version_](const Message& reply) {
        const pb::KernelReply& result = reply->kernel_reply();
        const uint64_t inode = result.status().code() == pb::STATUS_OK ? result.attributes().inode() : 0;
        inode != 0 ? take_entry(name, result, version) : drop_entry(name);
        if (inode != 0) ++inodes_.at(inode).references;
        if (revalidated == 0) locked_directories_.erase(locked_directories_.find(name.first));
        if (revalidated != 0) unreference(revalidated);
        inode == 0 && revalidated != 0 ? begin_lookup(name, is_own, found) : found(inode);
    });
}

// `path` has a slash before each name.
void SimKernel::begin_walk(uint64_t directory, const std::string& path, bool is_own, Found found) {
    ++inodes_.at(directory).references;
    if (path.empty()) return found(directory);
    const size_t end = std::min(path.find('/', 1), path.size());
    const auto next = [this, directory, rest = path.substr(end), is_own, found = std::move(found)](uint64_t inode) {
        inode == 0 ? found(0) : begin_walk(inode, rest, is_own, found);
        if (inode != 0) unreference(inode);
        unreference(directory);
    };
    begin_lookup({directory, path.substr(1, end - 1)}, is_own, next);
}

// By a reader's descriptor, else by the path, else by the number.
void SimKernel::open_for_step(const pb::InodeStep& step, const Found& found) {
    const uint64_t wanted = step.inode();
    const auto cached = inodes_.find(wanted);
    if (cached != inodes_.end() && cached->second.descriptors > 0 && shows_descriptors_) {
        ++cached->second.references;
        return found(wanted);
    }
    const auto by_number = [this, wanted, found](uint64_t by_path) {
        if (by_path == wanted) return found(wanted);
        if (by_path != 0) unreference(by_path);
        begin_walk(kRoot, str_cat("/", kInodeNamePrefix, wanted), true, found);
    };
    step.path().empty() ? by_number(0) : begin_walk(kRoot, step.path(), true, by_number);
}

void SimKernel::run_step(const Message& request) {
    const auto done = [this, asker = reply_to(request)](const pb::KernelReply& reply) {
        later([this, asker, reply] {
            cluster_.runtime().node(id_)->reply(asker, {pb::PORT_KERNEL, 0}, message_of(reply));
        });
    };
    const auto run = [this, done, step = request->forget_cached().step()] {
        if (step.kind() == pb::InodeStep::DROP_PAGES) return run_drop(step, [done] { done({}); });
        if (step.kind() == pb::InodeStep::AWAIT_READERS) return await_threads(step, [done] { done({}); });
        open_for_step(step, [this, done, kind = step.kind(), page = step.offset() / kPageBytes](uint64_t inode) {
            pb::KernelReply reply;
            if (inode == 0) {
                reply.mutable_status()->set_code(pb::STATUS_ENOENT);
                return done(reply);
            }
            *reply.mutable_attributes() = inodes_.at(inode).attributes;
            const Done close = [this, done, inode, reply](const Message&) {
                unreference(inode);
                done(reply);
            };
            if (kind == pb::InodeStep::EVICT_PAGE) {
                return run_eviction(inode, page, [this, done, inode](pb::StatusCode code) {
                    unreference(inode);
                    pb::KernelReply result;
                    result.mutable_status()->set_code(code);
                    done(result);
                });
            }
            if (kind == pb::InodeStep::PROBE) return close(message_of(reply));
            if (kind == pb::InodeStep::REFRESH) return begin_getattr(inode, true, close);
            if (refuses_inode_lock) return close(message_of(reply));
            ++inodes_.at(inode).lock_steps;
            run_lock(inode, close);
        });
    };
    // Sometimes the file changes again in the meantime.
    cluster_.runtime().schedule(random_.below(random_.below(3) == 0 ? 50'000 : 100), run, id_);
}

void SimKernel::run_lock(uint64_t inode, const Done& done) {
    if (inodes_.at(inode).write_end) return later([this, inode, done] { run_lock(inode, done); });
    pb::KernelCall lock;
    lock.set_is_own(true);
    lock.mutable_change()->mutable_set_extended_attribute()->mutable_at()->set_inode(inode);
    begin(std::move(lock), {}, [this, inode, done](const Message& reply) {
        --inodes_.at(inode).lock_steps;
        done(reply);
    });
}

// The open checks the permissions.
void SimKernel::run_eviction(uint64_t inode, uint64_t page, const Evicted& done) {
    const auto evict = [this, inode, page, done] { evict_page(inode, page, now_us() + kEvictionMaxUs, done); };
    if (inodes_.at(inode).attributes_until_us > now_us()) return evict();
    pb::KernelCall request;
    request.set_is_own(true);
    request.set_is_eviction(true);
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(inode);
    begin(std::move(request), {},
          [this, evict, version = version_](const Message& reply) { adopt(reply->kernel_reply(), version, evict); });
}

void SimKernel::evict_page(uint64_t inode, uint64_t page, uint64_t deadline_us, const Evicted& done) {
    Inode& cached = inodes_.at(inode);
    if (page * kPageBytes >= cached.attributes.size()) return done(pb::STATUS_ENOENT);
    const bool has_reader = has_slow_reader(inode, page);
    const bool has_writer = cached.write_end && *cached.write_end > page * kPageBytes;
    const bool is_used = cached.pages.contains(page) && (has_reader || has_writer || cached.dirty.contains(page));
    if (!is_used && !cached.reading.contains(page)) {
        cached.pages.erase(page);
        return done(pb::STATUS_OK);
    }
    if (is_used && now_us() >= deadline_us) return done(pb::STATUS_EAGAIN);
    cluster_.runtime().schedule(
        1000, [this, inode, page, deadline_us, done] { evict_page(inode, page, deadline_us, done); }, id_);
}

void SimKernel::after_reply(const Pending& call, const std::function<void()>& next) {
    call->reply ? next() : later([this, call, next] { after_reply(call, next); });
}

// It writes dirty pages back first.
void SimKernel::run_drop(const pb::InodeStep& step, std::function<void()> done) {
    const auto found = inodes_.find(step.inode());
    if (found == inodes_.end() || (step.only_if_mapped() && found->second.dirty.empty())) return done();
    invalidate_attributes(step.inode());
    const uint64_t last = step.length() == 0 ? UINT64_MAX : (step.offset() + step.length() - 1) / kPageBytes;
    if (const auto dirty = found->second.dirty.lower_bound(step.offset() / kPageBytes);
        dirty != found->second.dirty.end() && *dirty <= last) {
        pb::InodeStep rest = step;
        rest.set_only_if_mapped(false);
        return after_reply(begin_writeback(step.inode(), *dirty), [this, rest, done] { run_drop(rest, done); });
    }
    const auto end = [waiting = std::make_shared<std::function<void()>>(std::move(done))] {
        if (*waiting) std::exchange(*waiting, nullptr)();
    };
    const auto on_locked = [this, end] { cluster_.runtime().schedule(kBlockedDropUs, end, id_); };
    drop_pages(step.inode(), step.offset() / kPageBytes, last, end,
               step.ends_at_locked_page() ? on_locked : std::function<void()>());
}

}  // namespace sandstore
