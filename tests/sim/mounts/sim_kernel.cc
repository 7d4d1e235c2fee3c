#include "tests/sim/mounts/sim_kernel.h"

#include <algorithm>

#include "actors/mount/mount_actor.h"
#include "client/client_actor.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kAnswerUs = 150'000'000;
constexpr uint64_t kHandoverUs = 200'000;
constexpr size_t kIovMax = 1024;

pb::StatusCode code_of_kernel_reply(const Message& reply) {
    return reply->has_kernel_reply() ? reply->kernel_reply().status().code() : pb::STATUS_EIO;
}

void fill_at(const std::pair<uint64_t, std::string>& name, pb::At* at) {
    at->set_inode(name.first);
    at->set_path(name.second);
    at->set_no_follow(true);
}

}  // namespace

SimKernel::SimKernel(SimCluster& cluster, std::string id, uint64_t seed, bool async_close)
    : cluster_(cluster),
      id_(std::move(id)),
      random_(seed, 79),
      shows_threads_(seed % 7 != 0),
      shows_descriptors_(seed % 7 > 1) {
    inodes_[kRoot].references = 1;
    start_.set_timeout_us(kTimeoutUs);
    start_.set_remember_ms(60'000);
    start_.set_write_bytes_max(1 << 20);
    start_.set_ahead_bytes(1);  // So that small files earn it.
    start_.set_async_close(async_close);
    start_.mutable_description()->set_host(id_);
    cluster_.add_mount(id_, start_, this);
    pb::KernelCall traits;
    traits.mutable_traits()->set_root_inode(kRoot);
    traits.mutable_traits()->set_page_bytes(kPageBytes);
    traits.mutable_traits()->set_expires_names(seed % 4 != 3);
    cluster_.runtime().node(id_)->send(pb::ACTOR_MOUNT, message_of(std::move(traits)));
}

void SimKernel::try_handover() {
    SimRuntime& runtime = cluster_.runtime();
    if (!hands_over_ || random_.below(3) != 0 || runtime.is_paused(id_)) return;
    Dispatcher& node = *runtime.node(id_);
    const LocalAddress mount_address{pb::ACTOR_MOUNT};
    const LocalAddress client_address{pb::ACTOR_CLIENT};
    const MountHandover& mount = dynamic_cast<MountActor&>(*node.actor(mount_address)).handover();
    const ClientActor& client = dynamic_cast<ClientActor&>(*node.actor(client_address));
    node.send(pb::ACTOR_MOUNT, message_of(pb::Flush()));
    const auto is_at_rest = [&] { return !node.has_work() && !client.has_afterwork() && !mount.obstacle(); };
    if (runtime.run_until(is_at_rest, kHandoverUs) && mount.save().waits().empty()) {
        const SavedState state = mount.save();
        pb::Mutation session;
        session.mutable_open_session();
        session.set_session_id(client.session().id());
        session.set_sequence(client.session().next_sequence());
        pb::StartClient start;
        for (const std::string& server : cluster_.ids()) start.add_servers(SimNetwork::address_of(server));
        node.end_actor(mount_address);
        node.end_actor(client_address);
        node.add_actor({client_address, [] { return std::make_unique<ClientActor>(); }});
        node.add_actor({mount_address, [] { return std::make_unique<MountActor>(); }});
        node.send(pb::ACTOR_CLIENT, message_of(std::move(start)));
        node.send(pb::ACTOR_CLIENT, message_of(std::move(session)));
        node.send(pb::ACTOR_MOUNT, message_of(start_, Payload(state.SerializeAsString())));
        ++handovers_;
    }
    node.send(pb::ACTOR_MOUNT, message_of(pb::StartMount()));
}

// --- Requests --------------------------------------------------------------------------------------------------------

SimKernel::Pending SimKernel::begin(pb::KernelCall call, Payload bytes, Done done) {
    Pending pending = std::make_shared<PendingCall>();
    pending->number = next_call_++;
    call.set_call(pending->number);
    if (call.thread() == 0) call.set_thread(done ? next_thread_++ : thread_);
    const uint32_t thread = call.thread();
    storing_.insert(thread);
    const auto answered = [this, pending, thread, done = std::move(done)](Message reply) {
        const pb::KernelReply& given = reply->kernel_reply();
        if (const auto raised = inodes_.find(given.attributes().inode());
            raised != inodes_.end() && given.offset() > raised->second.attributes.size()) {
            raised->second.attributes.set_size(given.offset());
            invalidate_attributes(raised->first);
            check_pages(raised->first);
        }
        if (reply->kernel_reply().forget_attributes())
            invalidate_attributes(reply->kernel_reply().attributes().inode());
        const auto store = [this, pending, thread, done] {
            storing_.erase(storing_.find(thread));
            if (done) done(*pending->reply);
        };
        done ? later(store) : store();
        if (reply.payload.pieces().size() <= kIovMax) pending->reply = std::move(reply);
    };
    cluster_.runtime().node(id_)->ask(pb::ACTOR_MOUNT, message_of(std::move(call), std::move(bytes)), 2 * kAnswerUs,
                                      answered);
    if (pending_signal) signal(pending, *pending_signal);
    return pending;
}

pb::StatusCode SimKernel::await(const Pending& call) {
    if (!cluster_.runtime().run_until([&call] { return call->reply.has_value(); }, kAnswerUs)) {
        throw MountViolation("a request of the kernel was never answered");
    }
    return code_of_kernel_reply(*call->reply);
}

Message SimKernel::call(pb::KernelCall request, Payload bytes) {
    try_handover();
    const Pending pending = begin(std::move(request), std::move(bytes));
    await(pending);
    return std::move(*pending->reply);
}

void SimKernel::signal(const Pending& call, pb::Interrupt::Signal kind) {
    pb::KernelCall request;
    request.mutable_interrupt()->set_call(call->number);
    request.mutable_interrupt()->set_signal(kind);
    cluster_.runtime().node(id_)->send(pb::ACTOR_MOUNT, message_of(std::move(request)));
}

uint64_t SimKernel::until(const pb::KernelReply& reply) {
    return now_us() + reply.remember_ms() * 1000;
}

uint64_t SimKernel::now_us() {
    return cluster_.runtime().node(id_)->now_us();
}

// --- Entries and attributes ------------------------------------------------------------------------------------------

void SimKernel::set_entry(const Name& name, uint64_t inode) {
    ++inodes_.at(inode).references;
    drop_entry(name);
    entries_[name] = inode;
}

void SimKernel::drop_entry(const Name& name) {
    entries_until_us_.erase(name);
    if (const auto dropped = entries_.extract(name)) unreference(dropped.mapped());
}

void SimKernel::take_entry(const Name& name, const pb::KernelReply& reply, uint64_t version) {
    const uint64_t number = reply.attributes().inode();
    Inode& inode = inodes_[number];
    ++inode.lookups;
    adopt(reply, version, nullptr);
    set_entry(name, number);
    if (reply.name_ms() != 0) entries_until_us_[name] = now_us() + reply.name_ms() * 1000 + random_.below(20'000);
    if (reply.attributes().type() != pb::FILE_TYPE_DIRECTORY) return;
    const auto is_alias = [&](const auto& entry) { return entry.second == number && entry.first != name; };
    if (const auto old = std::ranges::find_if(entries_, is_alias); old != entries_.end()) drop_entry(Name(old->first));
}

void SimKernel::unreference(uint64_t inode) {
    if (--inodes_.at(inode).references > 0) return;
    for (auto child = entries_.lower_bound({inode, ""}); child != entries_.end() && child->first.first == inode;
         child = entries_.lower_bound({inode, ""})) {
        drop_entry(Name(child->first));
    }
    pb::KernelCall request;
    pb::ReleaseInodes::Inode& released = *request.mutable_release_inodes()->add_inodes();
    released.set_inode(inode);
    released.set_lookups(inodes_.at(inode).lookups);
    inodes_.erase(inode);
    cluster_.runtime().node(id_)->send(pb::ACTOR_MOUNT, message_of(std::move(request)));
}

void SimKernel::invalidate_attributes(uint64_t inode) {
    const auto found = inodes_.find(inode);
    if (found == inodes_.end()) return;
    found->second.attributes_until_us = 0;
    found->second.version = ++version_;
}

pb::StatusCode SimKernel::refresh_attributes(uint64_t inode, uint64_t* size) {
    pb::KernelReply reply;
    *reply.mutable_attributes() = inodes_.at(inode).attributes;
    if (inodes_.at(inode).attributes_until_us <= now_us())
        reply = wait_for([&](Done done) { begin_getattr(inode, false, std::move(done), thread_); });
    if (size != nullptr) *size = reply.attributes().size();
    return reply.status().code();
}

// As fuse_permission(), it checks the kernel's copy, also if the reply was ignored, and fetches the attributes
// only once. The copy of the root starts with a mode of 0.
pb::StatusCode SimKernel::check_permission(uint64_t inode, uint32_t uid, uint32_t wanted) {
    const auto is_allowed = [&] {
        const pb::Attributes& attributes = inodes_.at(inode).attributes;
        const uint32_t granted = uid == attributes.uid() ? attributes.mode() >> 6 : attributes.mode();
        return uid == 0 || (granted & wanted) == wanted;
    };
    if (!is_allowed()) inodes_.at(inode).attributes_until_us = 0;
    const pb::StatusCode code = refresh_attributes(inode);
    return code == pb::STATUS_OK && !is_allowed() ? pb::STATUS_EACCES : code;
}

// --- Path walks ------------------------------------------------------------------------------------------------------

// Sets `inode` to 0 if the name is missing.
pb::StatusCode SimKernel::look_up(const Name& name, uint64_t* inode) {
    if (const auto cached = entries_until_us_.find(name);
        cached != entries_until_us_.end() && now_us() < cached->second && !revalidates_) {
        *inode = entries_.at(name);
        return pb::STATUS_OK;
    }
    ++lookups_;
    const uint64_t version = version_;
    const bool was_positive = entries_.contains(name);
    pb::KernelCall request;
    fill_at(name, request.mutable_question()->mutable_stat()->mutable_at());
    if (!was_positive) locked_directories_.insert(name.first);
    const Message reply = call(std::move(request));
    if (!was_positive) locked_directories_.erase(locked_directories_.find(name.first));
    const pb::StatusCode code = code_of_kernel_reply(reply);
    *inode = reply->kernel_reply().attributes().inode();
    if (code == pb::STATUS_OK) {
        const auto storing = storing_.insert(thread_);
        if (before_storing_name) std::exchange(before_storing_name, nullptr)();
        storing_.erase(storing);
        take_entry(name, reply->kernel_reply(), version);
        return code;
    }
    if (code == pb::STATUS_EINTR) return code;
    drop_entry(name);
    if (was_positive) return look_up(name, inode);  // A failed revalidation is followed by a lookup.
    return code == pb::STATUS_ENOENT ? pb::STATUS_OK : code;
}

// On success the caller holds a reference to the directory, and one to the inode if there is one.
SimKernel::Walked SimKernel::walk(const std::string& path, uint32_t uid) {
    Walked walked{pb::STATUS_OK, {working_directory, ""}, working_directory};
    inodes_.at(working_directory).references += 2;
    for (size_t begin = 0; begin < path.size();) {
        const size_t end = std::min(path.find('/', begin), path.size());
        unreference(walked.name.first);
        if (walked.inode == 0) return {pb::STATUS_ENOENT, {}, 0};
        walked.name = {walked.inode, path.substr(begin, end - begin)};
        begin = end + 1;
        pb::StatusCode code = check_permission(walked.name.first, uid, 1);
        if (code == pb::STATUS_OK) code = look_up(walked.name, &walked.inode);
        if (code != pb::STATUS_OK) {
            unreference(walked.name.first);
            return {code, {}, 0};
        }
        if (walked.inode != 0) ++inodes_.at(walked.inode).references;
    }
    return walked;
}

pb::StatusCode SimKernel::with_retry(const std::function<pb::StatusCode()>& attempt) {
    const uint32_t outer = std::exchange(thread_, 10 * ++depth_ + static_cast<uint32_t>(random_.below(2)));
    pb::StatusCode code = attempt();
    if (code == pb::STATUS_ESTALE) {
        const bool was_revalidating = std::exchange(revalidates_, true);
        code = attempt();
        revalidates_ = was_revalidating;
    }
    --depth_;
    thread_ = outer;
    return code;
}

SimKernel::File SimKernel::try_open(const std::string& path, unsigned flags, uint32_t uid, uint32_t mode) {
    const Walked walked = walk(path, uid);
    File file{walked.error, walked.inode, 0, flags, walked.name.first};
    if (file.error != pb::STATUS_OK) return file;
    if (before_open) std::function<void()>{before_open}();
    pb::KernelCall request;
    request.set_uid(uid);
    request.set_gid(uid);
    request.mutable_open()->set_read(true);
    request.mutable_open()->set_write((flags & kWrite) != 0);
    request.mutable_open()->set_truncate((flags & kTruncate) != 0);
    request.mutable_open()->set_append((flags & kAppend) != 0);
    if (walked.inode != 0 && (flags & kExclusive) != 0) {
        file.error = pb::STATUS_EEXIST;
    } else if (walked.inode != 0) {
        request.mutable_open()->set_inode(walked.inode);
        file.error = check_permission(walked.inode, uid, (flags & kWrite) != 0 ? 6 : 4);
    } else if ((flags & kCreate) != 0) {
        fill_at(walked.name, request.mutable_open()->mutable_create()->mutable_at());
        request.mutable_open()->mutable_create()->set_mode(mode);
        request.mutable_open()->mutable_create()->set_exclusive((flags & kExclusive) != 0);
    } else {
        file.error = pb::STATUS_ENOENT;
    }
    if (file.error == pb::STATUS_OK) {
        const Message reply = call(std::move(request));
        const pb::KernelReply& opened = reply->kernel_reply();
        file.error = code_of_kernel_reply(reply);
        if (file.error == pb::STATUS_OK && walked.inode == 0) {
            take_entry(walked.name, opened);
            invalidate_attributes(walked.name.first);
        }
        if (file.error == pb::STATUS_OK) {
            file.inode = opened.attributes().inode();
            file.handle = opened.handle();
            Inode& inode = inodes_.at(file.inode);
            ++inode.references;
            ++inode.descriptors;
            if ((flags & kTruncate) != 0) inode.attributes.set_size(0);
            if ((flags & kTruncate) != 0) invalidate_attributes(file.inode);
            if (!opened.keep_pages() || (flags & kTruncate) != 0) {
                write_back(file.inode);
                inode.pages.clear();
            }
        }
    }
    if (walked.inode != 0) unreference(walked.inode);
    unreference(walked.name.first);
    return file;
}

SimKernel::File SimKernel::open(const std::string& path, unsigned flags, uint32_t uid, uint32_t mode) {
    File file;
    with_retry([&] { return (file = try_open(path, flags, uid, mode)).error; });
    return file;
}

pb::StatusCode SimKernel::make_directory(const std::string& path, uint32_t mode) {
    return with_retry([&] {
        const Walked walked = walk(path);
        if (walked.error != pb::STATUS_OK) return walked.error;
        pb::KernelCall request;
        fill_at(walked.name, request.mutable_change()->mutable_make_directory()->mutable_at());
        request.mutable_change()->mutable_make_directory()->set_mode(mode);
        const Message reply = call(std::move(request));
        if (code_of_kernel_reply(reply) == pb::STATUS_OK) take_entry(walked.name, reply->kernel_reply());
        invalidate_attributes(walked.name.first);
        if (walked.inode != 0) unreference(walked.inode);
        unreference(walked.name.first);
        return code_of_kernel_reply(reply);
    });
}

std::set<std::string> SimKernel::list(const std::string& path) {
    const auto must_call = [this](pb::KernelCall request) {
        const Message reply = call(std::move(request));
        if (code_of_kernel_reply(reply) != pb::STATUS_OK) throw MountViolation("a listing has failed");
        return reply->kernel_reply();
    };
    const uint32_t outer = std::exchange(thread_, next_thread_++);
    const Walked walked = walk(path);
    if (walked.inode != 0) check_permission(walked.inode, 0, 4);
    if (walked.inode == 0) throw MountViolation("close-to-open: a directory is missing");
    pb::KernelCall request;
    request.mutable_open()->set_inode(walked.inode);
    request.mutable_open()->set_directory(true);
    const uint64_t handle = must_call(request).handle();
    request.mutable_list()->set_handle(handle);
    request.mutable_list()->set_rewind(true);
    request.mutable_list()->set_with_attributes(true);
    const uint64_t version = version_;
    const pb::KernelReply listed = must_call(request);
    for (int i = 0; i < listed.entries_size(); ++i) {
        pb::KernelReply entry;
        *entry.mutable_attributes() = listed.entries(i).attributes();
        entry.set_remember_ms(listed.remember_ms());
        entry.set_name_ms(i < listed.entry_name_ms_size() ? listed.entry_name_ms(i) : 0);
        if (entry.attributes().links() != 0) take_entry({walked.inode, listed.entries(i).name()}, entry, version);
    }
    std::set<std::string> names;
    for (const pb::DirectoryEntry& entry : listed.entries()) names.insert(entry.name());
    request.mutable_close()->set_handle(handle);
    must_call(request);
    unreference(walked.inode);
    unreference(walked.name.first);
    thread_ = outer;
    return names;
}

pb::StatusCode SimKernel::remove(const std::string& path) {
    return with_retry([&] {
        const Walked walked = walk(path);
        if (walked.error != pb::STATUS_OK) return walked.error;
        pb::KernelCall request;
        fill_at(walked.name, request.mutable_change()->mutable_remove_file()->mutable_at());
        const pb::StatusCode code = code_of_kernel_reply(call(std::move(request)));
        drop_entry(walked.name);
        invalidate_attributes(walked.name.first);
        if (walked.inode != 0) unreference(walked.inode);
        unreference(walked.name.first);
        return code;
    });
}

pb::StatusCode SimKernel::rename(const std::string& from, const std::string& to) {
    return with_retry([&] {
        const Walked source = walk(from);
        if (source.error != pb::STATUS_OK) return source.error;
        const Walked target = walk(to);
        pb::StatusCode code = source.inode == 0 ? pb::STATUS_ENOENT : target.error;
        if (code == pb::STATUS_OK) {
            pb::KernelCall request;
            fill_at(source.name, request.mutable_change()->mutable_rename()->mutable_from());
            fill_at(target.name, request.mutable_change()->mutable_rename()->mutable_to());
            code = code_of_kernel_reply(call(std::move(request)));
        }
        if (code == pb::STATUS_OK) {
            auto timeout = entries_until_us_.extract(source.name);
            set_entry(target.name, source.inode);
            if (timeout) entries_until_us_[target.name] = timeout.mapped();
            invalidate_attributes(source.name.first);
            invalidate_attributes(target.name.first);
            drop_entry(source.name);
            invalidate_attributes(source.inode);
        }
        for (const Walked& walked : {source, target}) {
            if (walked.inode != 0) unreference(walked.inode);
            if (walked.error == pb::STATUS_OK) unreference(walked.name.first);
        }
        return code;
    });
}

// --- Open files ------------------------------------------------------------------------------------------------------

pb::StatusCode SimKernel::close_duplicate(const File& file) {
    write_back(file.inode);
    pb::KernelCall request;
    request.mutable_flush()->set_handle(file.handle);
    request.mutable_flush()->set_lock_owner(UINT64_MAX);  // The process, which owns no locks in this model.
    return code_of_kernel_reply(call(std::move(request)));
}

pb::StatusCode SimKernel::close(const File& file) {
    const pb::StatusCode code = close_duplicate(file);
    --inodes_.at(file.inode).descriptors;
    pb::KernelCall request;
    request.mutable_close()->set_handle(file.handle);
    request.mutable_close()->set_unlock(true);
    request.mutable_close()->set_lock_owner(file.handle);
    call(std::move(request));
    unreference(file.inode);
    return code;
}

pb::StatusCode SimKernel::sync(const File& file) {
    write_back(file.inode);
    pb::KernelCall request;
    request.mutable_sync()->set_handle(file.handle);
    return code_of_kernel_reply(call(std::move(request)));
}

uint64_t SimKernel::size(const File& file) {
    uint64_t bytes = 0;
    return refresh_attributes(file.inode, &bytes) == pb::STATUS_OK ? bytes : UINT64_MAX;
}

SimKernel::Bytes SimKernel::read_direct(const File& file, uint64_t offset, uint64_t length) {
    pb::KernelCall request;
    request.mutable_read()->set_handle(file.handle);
    request.mutable_read()->set_offset(offset);
    request.mutable_read()->set_length(length);
    const Message reply = call(std::move(request));
    return {code_of_kernel_reply(reply), reply.payload.to_string()};
}

// An invalidation waits for the page that is being read. If it drops the page before the reader wakes up, the reader
// asks again, as in Linux.
pb::StatusCode SimKernel::fill_page(const File& file, uint64_t page) {
    pb::StatusCode code = pb::STATUS_OK;
    while (code == pb::STATUS_OK && !inodes_.at(file.inode).pages.contains(page))
        code = wait_for([&](Done done) { begin_fill(file, page, std::move(done)); }).status().code();
    return code;
}

SimKernel::Bytes SimKernel::read(const File& file) {
    Bytes all{refresh_attributes(file.inode), ""};
    const Inode& inode = inodes_.at(file.inode);
    for (uint64_t page = 0; all.error == pb::STATUS_OK && page * kPageBytes < inode.attributes.size(); ++page) {
        all.error = fill_page(file, page);
        if (all.error == pb::STATUS_OK) all.bytes += inode.pages.at(page);
    }
    all.bytes.resize(inode.attributes.size());
    return all;
}

std::string SimKernel::read_first_page(const File& file) {
    return fill_page(file, 0) == pb::STATUS_OK ? inodes_.at(file.inode).pages.at(0) : "";
}

// Write-through: the pages are updated first. An append goes to the cached size, which is not refreshed.
pb::StatusCode SimKernel::write(const File& file, uint64_t offset, const std::string& bytes) {
    Inode& inode = inodes_.at(file.inode);
    try_handover();
    if ((file.flags & kAppend) != 0 && !shows_threads_) {  // Only a hidden reader makes the mount hold this call.
        pb::KernelCall asked;
        asked.mutable_question()->mutable_get_extended_attribute()->mutable_at()->set_inode(file.inode);
        asked.mutable_question()->mutable_get_extended_attribute()->set_name("security.capability");
        await(begin(std::move(asked)));
    }
    if (before_next_write) std::exchange(before_next_write, nullptr)();
    const auto has_locks = [&] {
        if ((file.flags & kAppend) != 0) offset = inode.attributes.size();
        const auto page = inode.reading.lower_bound(offset / kPageBytes);
        return inode.lock_steps == 0 && (page == inode.reading.end() || *page * kPageBytes >= offset + bytes.size());
    };
    if (!has_locks() && !cluster_.runtime().run_until(has_locks, kAnswerUs))
        throw MountViolation("a write never got the locks of its inode and pages");
    inode.write_end = offset + bytes.size();
    for (uint64_t at = offset; at < offset + bytes.size() && bytes.size() <= 64 * kPageBytes; ++at) {
        const bool is_whole = at % kPageBytes == 0 && at + kPageBytes <= offset + bytes.size();
        if (is_whole) inode.pages[at / kPageBytes].resize(kPageBytes);
        const auto page = inode.pages.find(at / kPageBytes);
        if (page == inode.pages.end()) continue;
        if (slow_read_.inode == file.inode && slow_read_.page == page->first && slow_read_.bytes == page->second)
            slow_read_.bytes[at % kPageBytes] = bytes[at - offset];
        page->second[at % kPageBytes] = bytes[at - offset];
    }
    if (bytes.size() > 64 * kPageBytes) inode.pages.clear();
    pb::KernelCall request;
    request.mutable_write()->set_handle(file.handle);
    request.mutable_write()->set_offset(offset);
    request.mutable_write()->set_append((file.flags & kAppend) != 0);
    const pb::StatusCode code = await(begin(std::move(request), Payload(bytes)));
    late_writer_ = thread_;
    if (write_delay_us != 0) cluster_.runtime().run_for(write_delay_us);
    late_writer_.reset();
    inode.write_end.reset();
    if (code != pb::STATUS_OK) inode.pages.clear();
    if (code == pb::STATUS_OK) inode.attributes.set_size(std::max(inode.attributes.size(), offset + bytes.size()));
    check_pages(file.inode);
    invalidate_attributes(file.inode);
    return code;
}

void SimKernel::write_mapped(const File& file, uint64_t offset, char byte) {
    if (fill_page(file, offset / kPageBytes) != pb::STATUS_OK) throw MountViolation("SIGBUS");
    Inode& inode = inodes_.at(file.inode);
    inode.pages.at(offset / kPageBytes)[offset % kPageBytes] = byte;
    inode.dirty.insert(offset / kPageBytes);
    inode.writer = file;
}

// The request carries the flags of the descriptor that the kernel has chosen.
SimKernel::Pending SimKernel::begin_writeback(uint64_t inode, uint64_t page) {
    Inode& cached = inodes_.at(inode);
    cached.dirty.erase(page);
    pb::KernelCall request;
    request.mutable_write()->set_handle(cached.writer.handle);
    request.mutable_write()->set_offset(page * kPageBytes);
    request.mutable_write()->set_mapped(true);
    request.mutable_write()->set_append((cached.writer.flags & kAppend) != 0);
    return begin(std::move(request),
                 Payload(cached.pages.at(page).substr(0, cached.attributes.size() - page * kPageBytes)));
}

void SimKernel::write_back(uint64_t inode) {
    while (!inodes_.at(inode).dirty.empty()) await(begin_writeback(inode, *inodes_.at(inode).dirty.begin()));
}

SimKernel::Pending SimKernel::begin_lock(const File& file, pb::LockType type, bool is_flock, bool wait) {
    pb::KernelCall request;
    request.set_handle(file.handle);
    request.mutable_lock()->set_wait(wait);
    pb::Lock& lock = *request.mutable_lock()->mutable_lock();
    lock.set_inode(file.inode);
    lock.set_owner(file.handle);
    lock.set_whole_file(is_flock);
    lock.set_type(type);
    return begin(std::move(request));
}

pb::StatusCode SimKernel::lock(const File& file, pb::LockType type, bool is_flock, bool wait) {
    try_handover();
    return await(begin_lock(file, type, is_flock, wait));
}

void SimKernel::prepare_unmount() {
    pb::KernelCall request;
    request.mutable_write_back();
    call(std::move(request));
    for (auto& [number, inode] : inodes_) {
        inode.dirty.clear();
        inode.pages.clear();
    }
}

// --- Invalidation ----------------------------------------------------------------------------------------------------

void SimKernel::handle(Message message) {
    if (message->forget_cached().has_step()) return run_step(message);
    if (!message->forget_cached().probed_threads().empty()) return probe_threads(message);
    for (const uint64_t inode : message->forget_cached().attributes()) invalidate_attributes(inode);
    if (!message->forget_cached().attributes().empty()) return;
    invalidations_.push_back(std::move(message));
    if (invalidations_.size() > 1) return;
    const uint64_t delay_us = random_.below(2) == 0 ? random_.below(200) : random_.below(200'000);
    cluster_.runtime().schedule(
        delay_us, [this] { invalidate_next(); }, id_);
}

void SimKernel::invalidate_next() {
    const auto wait = [this] {
        cluster_.runtime().schedule(
            1000, [this] { invalidate_next(); }, id_);
    };
    if (laundering_ && !laundering_->reply) return wait();
    const bool is_first_try = !std::exchange(is_invalidating_, true);
    const pb::ForgetCached& request = invalidations_.front()->forget_cached();
    for (const pb::Changes::Change& change : request.changes()) {
        const auto found = inodes_.find(change.inode());
        if (!change.name().empty() || found == inodes_.end()) continue;
        if (is_first_try) invalidate_attributes(change.inode());  // Before it waits for the pages.
        if (change.kept_bytes() == UINT64_MAX) continue;
        if (!found->second.dirty.empty()) laundering_ = begin_writeback(change.inode(), *found->second.dirty.begin());
        if (!found->second.reading.empty() || (laundering_ && !laundering_->reply)) return wait();
    }
    for (const pb::Changes::Change& change : request.changes()) {
        invalidate_attributes(change.inode());
        if (!change.name().empty()) {
            drop_entry({change.inode(), change.name()});
        } else if (const auto found = inodes_.find(change.inode()); found != inodes_.end()) {
            auto& pages = found->second.pages;
            pages.erase(pages.lower_bound(change.kept_bytes() / kPageBytes), pages.end());
        }
    }
    for (const pb::Changes::Change& entry : request.expired()) {
        if (entries_until_us_.erase({entry.inode(), entry.name()}) > 0) invalidate_attributes(entry.inode());
    }
    cluster_.runtime().node(id_)->reply(reply_to(invalidations_.front()), {pb::PORT_KERNEL, 0},
                                        message_of(pb::StatusReply()));
    is_invalidating_ = false;
    invalidations_.pop_front();
    if (!invalidations_.empty()) wait();
}

}  // namespace sandstore
