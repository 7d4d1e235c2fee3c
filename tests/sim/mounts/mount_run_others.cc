// Scenarios in which a client without a mount resizes or moves an open file, or evicts its mount.
#include "runtime/message_of.h"
#include "tests/sim/mounts/mount_run.h"
#include "tests/sim/mounts/requirements.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

namespace {

constexpr const char* kMissedAppend = "close-to-open: a reader missed an append";

}  // namespace

void MountRun::mutate(pb::Mutation mutation, const std::string& what) {
    require_ok(cluster_.call("client-3", message_of(std::move(mutation)))->mutation_result().status().code(), what);
}

void MountRun::append_without_mount(const std::string& path, const std::string& text) {
    pb::ClientWrite write;
    write.mutable_at()->set_path(path);
    write.set_append(true);
    require_ok(cluster_.call("client-3", message_of(write, Payload(text)))->client_write_reply().status().code(),
               "append");
}

void MountRun::resized_under_readers() {
    const std::string path = new_name();
    std::string content = random_text() + random_text();
    put(*one_, path, content);
    const File reader = must_open(*two_, path, 0);
    two_->start_readers(reader, static_cast<int>(1 + random_.below(8)));
    for (int round = 0; round < 10; ++round) {
        const uint64_t kind = random_.below(4);
        if (kind == 0) {
            content.resize(random_.below(content.size() + 1));
            pb::Mutation mutation;
            mutation.mutable_set_attributes()->mutable_at()->set_path(path);
            mutation.mutable_set_attributes()->set_size(content.size());
            mutate(std::move(mutation), "truncate");
        } else if (kind == 1) {
            put(*one_, path, content = random_text() + random_text());
        } else {
            pb::ClientWrite write;
            write.mutable_at()->set_path(path);
            write.set_append(kind == 2);
            write.set_truncate(kind == 3);
            const std::string text = random_text();
            if (!write.append()) content.clear();
            content += text;
            require_ok(
                cluster_.call("client-3", message_of(write, Payload(text)))->client_write_reply().status().code(),
                "write");
        }
        cluster_.runtime().run_for(random_.below(random_.below(2) == 0 ? 1000 : 30'000));
    }
    two_->stop_readers();
    files_[path] = content;
    expect_at_open(*two_, path);
    two_->close(reader);
}

// The mount's own append leaves it unsure of the kernel's size. The reply to a chmod(2) then has to carry one.
void MountRun::shortened_beside_change() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string path = new_name();
    put(*one_, path, "first");
    const File log = must_open(*two_, path, SimKernel::kWrite | SimKernel::kAppend);
    require_ok(two_->write(log, 0, random_text() + "more"), "append");
    require_ok(two_->close(log), "close");
    const bool is_shortened_first = random_.below(2) == 0;
    if (is_shortened_first) put(*one_, path, files_[path] = "new");
    const File reader = must_open(*two_, path, 0);
    two_->read(reader);
    two_->start_readers(reader, static_cast<int>(1 + random_.below(4)));
    runtime.run_for(random_.below(1000));
    two_->begin_slow_change(reader.inode, random_.below(random_.below(2) == 0 ? 100 : kSecond));
    two_->begin_read_at_end(reader, [](uint64_t) {});
    if (!is_shortened_first) put(*one_, path, files_[path] = "new");
    two_->end_slow_change();
    runtime.run_for(random_.below(30'000));
    two_->stop_readers();
    expect_at_open(*two_, path);
    two_->close(reader);
}

// Another client truncates the file to five bytes, `delay_us` after the write has begun.
void MountRun::write_beside_truncation(const std::string& path, const File& file, uint64_t offset, uint64_t delay_us) {
    pb::Mutation cut;
    cut.mutable_set_attributes()->mutable_at()->set_path(path);
    cut.mutable_set_attributes()->set_size(5);
    const auto is_cut = std::make_shared<bool>(false);
    cluster_.runtime().schedule(delay_us, [this, cut, is_cut] {
        cluster_.ask("client-3", message_of(cut), 10 * kSecond, [is_cut](const Message&) { *is_cut = true; });
    });
    require_ok(two_->write(file, offset, "second"), "write");
    require(cluster_.runtime().run_until([is_cut] { return *is_cut; }, 20 * kSecond), "a truncation never ended");
}

// Another client truncates the file before the thread of a write has raised the kernel's size.
void MountRun::shortened_beside_slow_writer() {
    const std::string path = new_name();
    put(*one_, path, "first");
    const File reader = must_open(*two_, path, 0);
    const File log = must_open(*two_, path, SimKernel::kWrite | (random_.below(2) == 0 ? SimKernel::kAppend : 0U));
    two_->read(reader);
    two_->start_readers(reader, static_cast<int>(1 + random_.below(4)));
    two_->write_delay_us = kSecond / 8;  // A mount that cannot see the thread waits longer than this.
    write_beside_truncation(path, log, 5, kSecond / 20);
    two_->write_delay_us = 0;
    two_->stop_readers();
    require_ok(two_->close(log), "close");
    two_->close(reader);
    files_[path] = stored(path);
    expect_at_open(*two_, path);
}

// Another client truncates the file while the mount holds the reply to a write for a slow reader.
void MountRun::shortened_beside_held_write() {
    const std::string path = new_name();
    constexpr uint64_t kSize = SimKernel::kPageBytes + 5;
    put(*one_, path, std::string(kSize, 'a'));
    const File slow = must_open(*two_, path, 0);
    const File reader = must_open(*two_, path, 0);
    const File log = must_open(*two_, path, SimKernel::kWrite | (random_.below(2) == 0 ? SimKernel::kAppend : 0U));
    two_->begin_slow_read(slow, 1, random_.below(2) == 0, 4'900'000);  // The mount waits for at most five seconds.
    put(*one_, path, std::string(kSize, 'b'));
    two_->start_readers(reader, static_cast<int>(1 + random_.below(4)));
    write_beside_truncation(path, log, kSize, kSecond / 4);
    two_->stop_readers();
    require(!two_->end_slow_read().contains('\0'), "a slow reader got zeros that nobody wrote");
    require_ok(two_->close(log), "close");
    two_->close(reader);
    two_->close(slow);
    files_[path] = stored(path);
    expect_at_open(*two_, path);
}

// The reader has the padded last page when `grow` gets the file's path and a descriptor with these flags.
void MountRun::grow_under_slow_reader(unsigned flags,
                                      const std::function<void(const std::string&, const File&)>& grow) {
    const std::string path = new_name();
    put(*one_, path, "old");
    const File reader = must_open(*two_, path, 0);
    const File other = must_open(*two_, path, flags);
    pass_some_time();
    const bool was_cached = random_.below(2) == 0;
    two_->begin_slow_read(reader, 0, was_cached, random_.below(random_.below(4) == 0 ? 1000 : 2 * kSecond));
    grow(path, other);
    require(two_->end_slow_read().find('\0') == std::string::npos, "a slow reader got zeros that nobody wrote");
    two_->close(other);
    two_->close(reader);
}

// The first append makes the mount drop the page, so the second one does not reach it.
void MountRun::appended_under_slow_reader() {
    grow_under_slow_reader(SimKernel::kWrite | SimKernel::kAppend, [this](const std::string&, const File& log) {
        for (const char* line : {"one", "two"}) require_ok(two_->write(log, 0, line), "append");
    });
}

void MountRun::extended_under_slow_reader() {
    grow_under_slow_reader(SimKernel::kWrite, [this](const std::string& path, const File& file) {
        put(*one_, path, "new");
        cluster_.runtime().run_for(kSecond / 2);  // The page is invalidated.
        require_ok(two_->write(file, 3, "more"), "write");
    });
}

void MountRun::grown_under_slow_reader() {
    grow_under_slow_reader(0, [this](const std::string& path, const File&) {
        put(*one_, path, files_[path] = "old and new");
        expect_at_open(*two_, path);
    });
}

// Run it with a seed whose second mount cannot see threads.
void MountRun::appended_beside_hidden_reader() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string path = new_name();
    std::string content = "first";
    put(*one_, path, content);
    const File reader = must_open(*two_, path, 0);
    const File log = must_open(*two_, path, SimKernel::kWrite | SimKernel::kAppend);
    runtime.run_for(kSecond);
    const uint64_t waits_at_start = two_->hidden_waits;
    for (int i = 0; i < 10; ++i) {
        require(two_->read(reader).bytes == content, "a reader missed an append");
        require_ok(two_->write(log, 0, "own"), "append");
        content += "own";
    }
    require(two_->hidden_waits - waits_at_start <= 2, "appends kept waiting for a hidden reader");
    two_->read(reader);
    append_without_mount(path, "o");
    content += "o";
    runtime.run_for(kSecond);
    const uint64_t waits_before_poll = two_->hidden_waits;
    require(two_->read(reader).bytes == content, "a reader missed an append");
    require(two_->hidden_waits == waits_before_poll, "a poll waited for a page that was dropped long ago");
    const uint64_t last_page = content.size() / SimKernel::kPageBytes;
    two_->begin_slow_read(reader, last_page, true, 2 * kSecond);
    // This append races with the mount's own.
    pb::ClientWrite other;
    other.mutable_at()->set_path(path);
    other.set_append(true);
    two_->before_next_write = [this, other] {
        cluster_.ask("client-3", message_of(other, Payload(std::string("other"))), 10 * kSecond, [](const Message&) {});
    };
    require_ok(two_->write(log, 0, "own"), "append");
    const std::string seen = two_->end_slow_read();
    runtime.run_for(kSecond);
    files_[path] = two_->read(reader).bytes;
    require(files_[path] == content + "otherown" || files_[path] == content + "ownother", "an append is lost");
    require(files_[path].substr(last_page * SimKernel::kPageBytes).starts_with(seen),
            "a slow reader got an append at the wrong offset");
    two_->close(log);
    two_->close(reader);
}

// A reader fills the last page just before an append takes it. Another client's append comes first, so the mount has to
// drop the page. Run it with the same seeds as above.
void MountRun::orphaned_beside_hidden_readers() {
    enum class Reader : uint8_t { kFirst, kSecond, kExact };  // The last reads only up to the size, as tail does.
    SimRuntime& runtime = cluster_.runtime();
    for (int round = 0; round < 9; ++round) {
        const auto kind = static_cast<Reader>(round % 3);
        const std::string path = new_name();
        put(*one_, path, "a");
        runtime.run_for(kSecond);
        const File filler = must_open(*two_, path, 0);
        const File other = must_open(*two_, path, 0);
        const File log = must_open(*two_, path, SimKernel::kWrite | SimKernel::kAppend);
        for (int i = 0; i < 3 && kind != Reader::kFirst; ++i) {  // The mount begins to watch the file.
            append_without_mount(path, "b");
            runtime.run_for(kSecond);
            two_->read(filler);
        }
        if (kind == Reader::kSecond) two_->begin_overread(other);
        two_->before_next_write = [&] {
            two_->take_page_slowly(filler, 0, kind == Reader::kSecond, kind == Reader::kExact ? 1 : 2 * kSecond);
            append_without_mount(path, "c");
        };
        const uint64_t began_us = runtime.now_us();
        require_ok(two_->write(log, 0, "d"), "append");
        require_ok(two_->close(log), "close");
        files_[path] = kind == Reader::kFirst ? "acd" : "abbbcd";
        expect_at_open(*two_, path);
        require(kind != Reader::kExact || runtime.now_us() - began_us < 3 * kSecond,
                "an exact reader has delayed growth");
        require(files_[path].starts_with(two_->end_slow_read()), "a slow reader got wrong bytes");
        two_->close(other);
        two_->close(filler);
    }
}

// A reader that computes after its read never sleeps, and makes no further call.
void MountRun::busy_reader() {
    SimRuntime& runtime = cluster_.runtime();
    const File log = must_open(*two_, new_name(), kCreateToWrite | SimKernel::kAppend);
    const auto time_to_append = [&] {
        const uint64_t began_us = runtime.now_us();
        require_ok(two_->write(log, 0, "a"), "append");
        return runtime.now_us() - began_us;
    };
    time_to_append();
    two_->busy_threads_cpu_ms = 0;
    two_->read(log);
    runtime.schedule(
        kSecond / 5, [this] { two_->busy_threads_cpu_ms = 2; }, two_->id());
    require(time_to_append() < kSecond / 2, "an append waited for a reader that had run");
    two_->read(log);
    require(time_to_append() < SimKernel::kTimeoutUs, "an append waited too long for a starved reader");
    require(time_to_append() < kSecond / 2, "a starved reader delayed two appends");
    two_->busy_threads_cpu_ms.reset();
    two_->close(log);
}

// The last reader often closes the file while its size is being set, and the file sometimes has a new name by then.
void MountRun::growing_under_visitors() {
    std::string path = new_name();
    std::string content = random_text();
    put(*one_, path, content);
    two_->start_visitors(path, static_cast<int>(2 + random_.below(3)));
    for (int round = 0; round < 10; ++round) {
        const std::string text = random_text();
        append_without_mount(path, text);
        content += text;
        if (random_.below(4) == 0) {
            pb::Mutation mutation;
            mutation.mutable_rename()->mutable_from()->set_path(path);
            mutation.mutable_rename()->mutable_to()->set_path(path = new_name());
            mutate(std::move(mutation), "rename");
        }
        two_->visit_instead(path, content.size());
        cluster_.runtime().run_for(random_.below(random_.below(2) == 0 ? 1000 : 100'000));
    }
    two_->stop_readers();
    files_[path] = content;
    expect_at_open(*two_, path);
}

// A program reads the file after another client's append. A local writer with these flags overtakes its request for
// the attributes, and keeps writing single bytes until the read returns.
bool MountRun::reader_finds_append(unsigned flags, size_t appended_bytes) {
    SimRuntime& runtime = cluster_.runtime();
    const std::string path = new_name();
    put(*one_, path, "x");
    const File writer = must_open(*two_, path, flags);
    const File reader = must_open(*two_, path, 0);
    append_without_mount(path, std::string(appended_bytes, 'x'));
    runtime.run_for(kSecond);  // The mount learns of the append, as it would at an open.
    const auto size = std::make_shared<std::optional<uint64_t>>();
    two_->begin_read_at_end(reader, [size](uint64_t found) { *size = found; });
    for (const uint64_t began_us = runtime.now_us(); !size->has_value(); runtime.run_for(100)) {
        require(runtime.now_us() < began_us + 2 * kSecond, "a steady writer starved a reader");
        require_ok(two_->write(writer, 0, "y"), "write");
    }
    two_->close(reader);
    require_ok(two_->close(writer), "close");
    return *size > appended_bytes;
}

void MountRun::grown_beside_appender() {
    require(reader_finds_append(SimKernel::kWrite | SimKernel::kAppend, 10'000), kMissedAppend);
}

// The local append will give the kernel the very size that the reader has found, but has not done so yet.
void MountRun::grown_beside_slow_appender() {
    two_->write_delay_us = kSecond / 2;
    require(reader_finds_append(SimKernel::kWrite | SimKernel::kAppend, 1), kMissedAppend);
}

void MountRun::grown_beside_overwriter() {
    require(reader_finds_append(SimKernel::kWrite, 100), kMissedAppend);
}

// The size cannot be set, but the read has to return.
void MountRun::grown_without_inode_lock() {
    two_->refuses_inode_lock = true;
    reader_finds_append(SimKernel::kWrite, 100);
}

// A local writer overtakes an open that has found the file truncated, and keeps writing until the open returns.
void MountRun::truncated_beside_overwriter() {
    SimRuntime& runtime = cluster_.runtime();
    const std::string path = new_name();
    put(*one_, path, std::string(100, 'x'));
    const File writer = must_open(*two_, path, SimKernel::kWrite);
    pb::Mutation mutation;
    mutation.mutable_set_attributes()->mutable_at()->set_path(path);
    mutation.mutable_set_attributes()->set_size(10);
    mutate(std::move(mutation), "truncate");
    const auto size = std::make_shared<std::optional<uint64_t>>();
    two_->begin_reopen(writer, [size](uint64_t found) { *size = found; });
    for (const uint64_t began_us = runtime.now_us(); !size->has_value(); runtime.run_for(100)) {
        require(runtime.now_us() < began_us + 2 * kSecond, "a steady writer starved an open");
        require_ok(two_->write(writer, 0, "y"), "write");
    }
    require_ok(two_->close(writer), "close");
    require(*size == 10, "close-to-open: an open missed a truncation");
}

// A local append overtakes a stat, and goes by the size from before another client's truncation.
void MountRun::stat_beside_outdated_append() {
    const std::string path = new_name();
    put(*one_, path, std::string(100, 'x'));
    const File log = must_open(*two_, path, SimKernel::kWrite | SimKernel::kAppend);
    put(*one_, path, "new");
    const SimKernel::SlowStat stat = two_->begin_slow_stat(log.inode);
    require_ok(two_->write(log, 0, "y"), "append");
    two_->end_slow_stat(stat);
    const uint64_t size = (*stat.call->reply)->kernel_reply().attributes().size();
    require(size == 3 || size == 4, "a stat got a size that the file has never had");
    require_ok(two_->close(log), "close");
    files_[path] = "newy";
}

// Readers come and go while a program on their mount writes, and another client appends.
void MountRun::growing_beside_writer() {
    const std::string path = new_name();
    put(*one_, path, random_text());
    const File writer = must_open(*two_, path, SimKernel::kWrite | (random_.below(4) != 0 ? SimKernel::kAppend : 0U));
    two_->start_visitors(path, static_cast<int>(1 + random_.below(3)));
    for (int round = 0; round < 4; ++round) {
        append_without_mount(path, random_text());
        two_->visit_instead(path, stored(path).size());
        for (uint64_t writes = random_.below(12); writes > 0; --writes) {
            cluster_.runtime().run_for(random_.below(random_.below(2) == 0 ? 1000 : 20'000));
            two_->write_delay_us = random_.below(4) == 0 ? random_.below(20'000) : 0;
            require_ok(two_->write(writer, 0, std::string(1 + random_.below(8), 'y')), "write");
        }
    }
    two_->write_delay_us = 0;
    two_->stop_readers();
    require_ok(two_->close(writer), "close");
    files_[path] = stored(path);
    expect_at_open(*two_, path);
}

// The source of a move is removed twice while a program has it open, and then permanently.
void MountRun::moved_under_writer() {
    const std::string path = new_name();
    std::string content;
    const File writer = must_open(*one_, path, kCreateToWrite | SimKernel::kAppend);
    pb::Mutation removal;
    removal.mutable_remove_file()->mutable_at()->set_path(path);
    removal.mutable_remove_file()->set_moved(true);
    for (int round = 0; round < 2; ++round) {
        cluster_.runtime().pause_node(one_->id());
        mutate(removal, "removing a moved file");
        pass_some_time();
        cluster_.runtime().resume_node(one_->id());
        pass_some_time();
        content += "line";
        require_ok(one_->write(writer, 0, "line"), "write");
        require_ok(one_->sync(writer), "fsync");
        require(stored(path) == content, "a moved file lost a write");
    }
    removal.mutable_remove_file()->clear_moved();
    mutate(removal, "unlink");
    cluster_.runtime().run_for(2 * kSecond);
    require(one_->read_direct(writer, 0, 100).bytes == content, "a removed file that is open cannot be read");
    one_->close(writer);
    expect_at_open(*two_, path);
}

void MountRun::evicted_holder() {
    const std::string path = new_name();
    put(*one_, path, "start");
    const File first = must_open(*one_, path, SimKernel::kWrite);
    const File second = must_open(*two_, path, SimKernel::kWrite);
    require_ok(one_->lock(first, pb::LOCK_TYPE_WRITE, true), "lock");
    cluster_.runtime().run_for(2 * kSecond);
    require_ok(one_->write(first, 0, "stale"), "write");
    cluster_.runtime().pause_node(one_->id());
    pb::Query query;
    query.mutable_list_mounts();
    pb::Mutation eviction;
    while (!eviction.has_evict_mount()) {
        const Message listed = cluster_.call("client-3", message_of(query));
        require(!listed->query_result().mounts().empty(), "the holder of a lock is not listed");
        for (const pb::MountStatus& mount : listed->query_result().mounts()) {
            query.mutable_list_mounts()->set_after(mount.id());
            if (mount.description().host() == one_->id()) eviction.mutable_evict_mount()->set_id(mount.id());
        }
    }
    mutate(eviction, "evict");
    require_ok(two_->lock(second, pb::LOCK_TYPE_WRITE, true), "taking the lock of an evicted mount");
    require_ok(two_->write(second, 0, "fresh"), "write");
    require_ok(two_->close(second), "close");
    cluster_.runtime().resume_node(one_->id());
    require(one_->sync(first) == pb::STATUS_EIO && stored(path) == "fresh", "an evicted mount was not fenced");
    one_->close(first);
    cluster_.runtime().run_for(2 * kSecond);
}

std::string MountRun::run_with_handovers(int scenarios) {
    one_->enable_handovers();
    two_->enable_handovers();
    const std::string violation = run(scenarios);
    return violation.empty() && (one_->handovers() == 0 || two_->handovers() == 0) ? "no handover" : violation;
}

}  // namespace sandstore
