// What the MountActor holds for a file that is open: its buffered writes, its writeback error and its read-ahead.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "actors/mount/last_page.h"
#include "actors/mount/read_ahead.h"
#include "actors/mount/recent_changes.h"
#include "actors/mount/write_buffer.h"
#include "messages/client.pb.h"
#include "messages/mount.pb.h"
#include "runtime/actor.h"

namespace sandstore {

// A call of the kernel that waits for its answer.
struct MountCall {
    uint64_t number = 0;
    ReplyTo asker;
    uint32_t uid = 0;
    uint32_t gid = 0;
    uint32_t umask = 0;
    uint32_t thread = 0;
    uint64_t handle = 0;
    RecentChanges::Moment known;  // Its answer includes all changes up to here.
    uint64_t since_us = 0;
    pb::KernelCall::OperationCase kind = pb::KernelCall::OPERATION_NOT_SET;
    bool is_own = false;  // KernelCall.is_own.
};

// The latest failure to store what write(2) had accepted.
struct WritebackError {
    pb::Status status;
    uint64_t count = 0;
    bool is_synced = true;    // An fsync has returned it. Until then, files that are opened later see it too.
    bool is_reported = true;  // Some call has returned it.
};

struct OpenFile {
    struct Waiter {
        uint64_t number = 0;  // Runs when all pieces up to this one are stored or have failed.
        std::function<void(Context&)> next;
    };
    struct Range {
        uint64_t number = 0;  // Of its piece.
        uint64_t offset = 0;
        uint64_t end = 0;
    };
    // One write to the cluster. It is kept until it has succeeded or has failed permanently.
    struct Store {
        pb::ClientWrite request;
        Payload bytes;  // Empty: only request.then is set.
        std::vector<Range> ranges;
        uint64_t errors_before = 0;  // error.count when it was formed.
        bool is_sent = false;        // Otherwise it waits for a retry.
        bool is_alone = false;       // No other store of the file is in flight with it.
        bool extends = false;        // It may grow the file, so it must not commit after an earlier one has failed.
    };
    // The cluster does not have the file yet. Its first store creates it.
    struct Deferred {
        EntryName name;
        pb::DeferredCreate request;
        uint64_t number = 0;  // Reserved in `written`.
        uint64_t since_us = 0;
        uint64_t sent_us = 0;
        unsigned attempts = 0;  // Stores. Only the first may have content or attributes.
        bool is_due = false;
        bool is_exclusive = false;  // O_EXCL, which only async-close defers.
        bool is_closed = false;     // A close has returned without waiting.
        bool is_reopened = false;   // Since the last such close.
        std::vector<std::function<void(Context&)>> waiters;
    };
    struct Read {
        MountCall call;
        uint64_t offset = 0;
        uint64_t length = 0;
        bool fills_cache = false;
        uint64_t handle = 0;
        bool is_last_attempt = false;
    };

    bool is_clean() const { return written.oldest_number() == UINT64_MAX; }
    bool has_unsent_bytes() const { return !ready.empty() || !written.empty(); }
    // Other clients may be waiting for the store that creates the file, so that store must be short.
    bool fits_first_store() const { return written_end <= (1U << 20) && ready.size() + written.piece_count() <= 1; }

    // Programs such as tar take a file without blocks for one hole, so unstored bytes count as allocated.
    void add_unstored_bytes(pb::Attributes* attributes) const {
        // The kernel has appended at a size from before another client's truncation, so its offsets mean nothing.
        if (attributes->size() < appended_from && !is_clean()) return;
        attributes->set_size(std::max(attributes->size(), written_end));
        attributes->set_stored_bytes(std::min(attributes->size(), attributes->stored_bytes() + written_end));
    }

    bool is_read_by(uint32_t thread) const {
        return std::ranges::any_of(recent_readers, [thread](const auto& reader) { return reader.second == thread; });
    }
    void note_reader(uint64_t handle, uint32_t thread) {
        constexpr size_t kRecentReadersMax = 256;
        last_reader = thread;
        std::erase(recent_readers, std::pair(handle, thread));
        recent_readers.emplace_back(handle, thread);
        if (recent_readers.size() > kRecentReadersMax) recent_readers.erase(recent_readers.begin());
    }

    std::optional<Deferred> deferred;
    uint64_t handles = 0;
    uint64_t writers = 0;                  // Of these.
    uint64_t first_handle = 0;             // Tells this record from those of the file's earlier opens.
    bool is_new = false;                   // This mount created it and has not closed it since.
    bool has_reader = false;               // Some open for reading has succeeded.
    bool has_appender = false;             // Likewise for appending.
    uint32_t last_reader = 0;              // A thread.
    std::map<uint64_t, uint32_t> openers;  // Threads, by handle.
    // The open handles and their threads that have sent a read, the latest last.
    std::vector<std::pair<uint64_t, uint32_t>> recent_readers;
    bool notes_read = false;  // The next read updates the access time.

    WriteBuffer written;
    std::deque<WriteBuffer::Piece> ready;   // Taken from it, to be stored next.
    std::optional<pb::SetAttributes> then;  // Is set together with the last bytes,
    uint64_t then_number = 0;               // and is reserved in `written` under this number.
    std::map<uint64_t, Store> stores;       // In the order of forming.
    std::vector<Waiter> waiters;
    uint64_t stream = 0;          // ClientWrite.stream of the stores that extend the file. 0: none yet.
    bool stores_all = false;      // Also pieces that could still grow are due.
    bool waits_for_slot = false;  // It is in the mount's queue of files with something due.
    uint64_t stored_size = 0;     // As last seen in the cluster.
    uint64_t written_end = 0;     // Of the writes that are not stored; 0 when the file is clean.
    uint64_t appended_from = 0;   // If all writes since the file was clean are appends, the first one's offset; else 0.
    uint64_t append_offset = 0;   // Where the kernel has put the appended bytes that are still in `written`.
    uint64_t open_append = 0;     // The call that appended last, while the rest of its write(2) may still come.
    WritebackError error;
    bool may_cache_end = true;  // The kernel may have the page that the next append begins in.
    LastPage last_page;
    LastPage offered_page;  // For a size that the kernel may have adopted since.
    LastPage filled_page;   // The former last page, if the latest write has filled it.

    uint64_t changed_us = 0;  // Locations of bytes that were fetched before this time are out of date.
    ReadAhead ahead;
    bool is_damaged = false;  // Nothing is read ahead, or each read before the damage would meet it again.
    std::vector<Read> reads;  // That wait for blocks of `ahead`.
};

}  // namespace sandstore
