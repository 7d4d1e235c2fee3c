// Changes the size that the kernel has for an open file in such a way that no reader sees padding.
//
// The kernel pads a short reply to a read with zeros, and caches those pages. A reader sees the padding whenever the
// kernel's size lies beyond it. A short reply lowers that size only if nothing else has happened to the inode since the
// request (fuse_read_update_size() in Linux), and attributes raise it before the old pages are dropped. So:
//
// 1. A short reply is sent only when the kernel's size is known not to exceed its end.
// 2. While a file has readers, a reply with another size waits. The pages at the end of the file are dropped first, and
//    then a stat(2) by the mount itself sets the size (pb::InodeStep).
//
// An append takes its offset from the kernel's size and raises that size again, which needs two more:
//
// 3. The size of a file that is appended to is changed while the mount holds the kernel's inode lock. If the lock's
//    holder waits for the mount, the size is changed without it, and rule 1 goes by the size that an append has taken.
// 4. An append can wait for the page of a held read. That read gets the old bytes (LastPage). Some kernels wait for
//    that page again after the append's reply, to drop it; the read then gets the append's bytes too.
//
// A step that finds no reader's descriptor opens the file by its path, which causes lookups. So:
//
// 5. A step's own lookup is never held, and does not outdate its probe.
// 6. A call that may hold a directory's lock is held for a limited time, since the step may be waiting for that lock.
//
// The kernel drops all pages of a file when a reply has another size. So that an append keeps those before it:
//
// 7. The size of a file that is not open on this mount is raised by a notification just before the reply, which
//    keeps the pages. The one with the old end is dropped before the next open returns.
//
// A reader takes its page first and the size second, without a lock (filemap_read() in Linux). A page that is dropped
// in between keeps its padding, and gets no later write. The thread that has filled a page is often preempted there,
// because it wakes those that wait for the page. So:
//
// 8. A write or a refresh raises the size above the end of a short reply only when that reply's thread has moved on.
//    A reader that finds the page in the cache makes no call. So if the page may have been dropped, the size also waits
//    until each thread that has opened the file or asked for a page has slept or run (InodeStep.AWAIT_READERS). The
//    other threads of their processes are left out, because there can be hundreds, and some may get no CPU time.
//    Rules 11 and 12 deal with the threads that /proc does not show.
//
// The kernel ignores a reply that overlaps a write, and the caller then reads up to the kernel's size. The write may go
// by an outdated size, and raises it only when its thread runs again. So:
//
// 9. The reply to a query waits until the kernel is known to have at least the size that was found in the cluster.
//    Since writes would foil every refresh, the mount then takes the inode lock as in rule 3, for any kind of writer.
//    If the kernel refuses that lock, the reply waits for a limited time.
// 10. Likewise, an open that finds the file shorter waits until the kernel has that size or a later one from the
//    cluster. Otherwise its reads could get the old bytes of rule 4.
//
// A mount in a PID namespace of its own cannot see its readers. But the kernel evicts only a page that nobody has. So:
//
// 11. If a file has hidden readers, its padded page is evicted (InodeStep.EVICT_PAGE) before anything drops it, and
//    before an append takes it. An append that has the page all the same keeps it, and waits until the cluster has
//    stored the bytes at that offset. An invalidation leaves the page alone after its eviction.
//    A page that is dropped without an eviction is an orphan.
// 12. For an orphan, rule 8 applies with descriptors in the place of threads. Only a read beyond the kernel's size (an
//    overread) can see padding. While a file changes, the kernel may not cache its attributes, so each overread asks
//    for them with its descriptor. The size waits for the next call of each suspect: a descriptor whose overread has
//    found a new size, or has filled the orphan before that watch began, or may have foiled the eviction. Any other
//    overread is usually at the end of the file and takes no page. The wait for it depends on the machine's load.
//
// The reply to a change, such as link(2) or chmod(2), has a size too. The kernel never ignores it, however late the
// thread stores it. So:
//
// 13. Such a reply is held until a probe has shown the kernel's size, and then repeats that size. A later probe or
//    refresh waits until the reply's thread has slept or run. If rule 6 ends the hold first, the reply has the size
//    that the kernel most likely has.
// 14. A write likewise raises the size when its thread runs again, even if another client has truncated the file since.
//    So a short reply that ends before a write whose size no probe has shown waits for that thread and another probe.
//
// The kernel also ignores every refresh while the mount holds the reply to such a write, which can last seconds. So:
//
// 15. After a refresh has failed beside a held write, the next one waits for that write's reply.
//
// All other held calls end at the mount's timeout, and a change of size ends when no call waits for it. A read whose
// size cannot be set fails with ESTALE.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class KernelSizes : public MountPart {
 public:
    // `kernel_size`: the kernel has this size instead, and must not adopt that of the reply.
    using Release = std::function<void(std::optional<uint64_t> kernel_size, Context& context)>;

    using MountPart::MountPart;

    // --- What the kernel is told, apart from this class.
    void note_attributes(const pb::Attributes& attributes);
    void note_reply(const Call& call, const pb::Attributes& attributes);  // Includes that.
    // The kernel was told to ignore these attributes. It uses them after all if it has just evicted the inode.
    void note_ignored_attributes(const Call& call, const pb::Attributes& attributes);
    // Or another change by this mount that can extend the file. An append has the kernel's offset in `append_offset`,
    // and does not extend a shorter file that far.
    void note_write(uint64_t inode, uint64_t end, uint64_t append_offset = 0);
    void note_written_bytes(uint64_t inode, uint64_t offset, std::string_view bytes, bool appends);  // Includes that.
    void note_writer(uint64_t inode, const Call& call);  // After note_write(), for rule 14.
    // The kernel asks for security.capability before each write, when it has chosen the offset.
    void note_coming_write(uint64_t inode);
    void note_call(const Call& call);         // It may show that its thread has moved on (rule 8).
    void note_dropped_pages(uint64_t inode);  // By something other than an invalidation.
    void begin_truncation(uint64_t inode);
    void end_truncation(uint64_t inode, std::optional<uint64_t> size, Context& context);  // No size: it has failed.
    void forget(uint64_t inode);

    // Whether an earlier reply may have changed the size, or may yet do so.
    bool is_uncertain(uint64_t inode) const;
    // Whether a reply with these attributes has to go through hold_reply().
    bool must_hold(const pb::Attributes& attributes) const;
    // Likewise, by rule 9. `stored_size` is the size in the cluster, without this mount's buffered writes.
    bool is_overtaken(const Call& call, uint64_t inode, uint64_t stored_size) const;
    // Runs `release` when the kernel has this size or a later one, when the call has ended, or by rule 6.
    // `is_entry`: the reply gives the kernel a directory entry.
    void hold_reply(const Call& call, const pb::Attributes& attributes, uint64_t stored_size, bool is_entry,
                    Release release, Context& context);
    // Answers a read that fills the cache and ends early: now, later, or by reading again.
    void answer_short_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context);
    // Answers the request for attributes that InodeStep.REFRESH has caused. Returns false if the inode is no file.
    bool answer_refresh(const Call& call, uint64_t inode, Context& context);
    // The kernel caches an append at the size that it knows, although the cluster may put it after those of other
    // clients. So if the file has readers, the append's pages are dropped before the reply raises that size.
    void answer_append(const Call& call, uint64_t handle, uint64_t offset, uint64_t end, Context& context);
    // Answers any other write(2) that has been accepted.
    void answer_write(const Call& call, uint64_t handle, uint64_t end, Context& context);
    // Keeps the change that InodeStep.LOCK has caused, until the size is set.
    void hold_lock(const Call& call, uint64_t inode, Context& context);
    // Answers a step's lookup of a file by its number. Returns false for other names.
    bool answer_step_lookup(const Call& call, const pb::At& at, Context& context);

    // Rule 7. The first returns whether it applies to these attributes. The second then prepares their reply.
    bool can_grow_with_pages(const pb::Attributes& attributes, const Context& context) const;
    void keep_pages(const pb::Attributes& attributes, pb::KernelReply* reply, Context& context);

    // --- Rule 11. The callbacks run at once unless the file has a padded page and hidden readers.
    // Starts the eviction that must precede this call. Returns the inode for after_eviction(), or 0.
    uint64_t evict_for(const pb::KernelCall& request, Context& context);
    void note_read(uint64_t inode, const File::Read& read);
    void after_eviction(uint64_t inode, Next next, Context& context);
    void before_drop(uint64_t inode, Next next, Context& context);  // `next` makes the kernel drop the pages.
    // Takes over the pages of files with hidden readers. `drop` sends the batch, and runs its argument when the kernel
    // has carried it out.
    using Drop = std::function<void(const Next& dropped, Context& context)>;
    void drop_in_batch(const std::shared_ptr<pb::ForgetCached>& batch, const Drop& drop, Context& context);
    // Answers the request for attributes that InodeStep.EVICT_PAGE has caused. Returns false if the inode is no file.
    bool answer_eviction(const Call& call, uint64_t inode, Context& context);

    // --- Rule 12.
    void note_answer(const Call& call, const pb::KernelReply& reply, const Context& context);
    bool watches_reads(uint64_t inode, uint64_t now_us) const;  // If so, the kernel must not cache the attributes.

    uint64_t highest_size(uint64_t inode) const;  // That the kernel may have, or is about to get.
    // Runs `next` when rule 4 has its bytes, and cannot give a new reader any from before its open.
    // `size_before`: highest_size() when the open began.
    void prepare_open(const Call& call, const pb::Attributes& attributes, uint64_t size_before, Next next,
                      Context& context);

    bool is_idle() const { return resizes_.empty() && evictions_.empty(); }
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    // A reader that gets no CPU time at all must not stop the file's writers for ever.
    static constexpr uint64_t kReaderWaitMaxUs = 5'000'000;

    // All as of its start.
    struct Eviction {
        uint64_t reply = 0;  // Padding::last_reply.
        uint64_t event = 0;  // Its own number among padding_events_.
        uint64_t began_us = 0;
        uint64_t page = 0;  // An offset.
        bool is_last_page = false;
    };
    struct Overread {
        // kAtEnd: its handle has had this size before, or has made another call.
        enum class Phase : uint8_t { kAtEnd, kFindsBytes, kHasFilled, kMayHaveEnded };
        bool may_have_page() const { return phase == Phase::kFindsBytes || phase == Phase::kHasFilled; }

        uint64_t active_us = 0;  // When it got the attributes, or the page.
        uint64_t size = 0;       // The kernel's, when its handle last got either.
        Phase phase = Phase::kAtEnd;
    };
    // The short replies whose padded page a reader may still hold (rule 8).
    struct Padding {
        bool is_pending() const { return last_reply > retired; }
        bool has_orphans() const { return orphaned > retired; }

        // Replies and drops are numbered by padding_events_.
        uint64_t last_reply = 0;
        uint64_t retired = 0;    // No reader has the padding of the replies up to this one.
        uint64_t last_drop = 0;  // See note_dropped_pages().
        uint64_t last_end = 0;   // Of the last reply.
        // The page is still cached unless the inode has an invalidation with a higher number. Nothing: that is unknown.
        std::optional<uint64_t> cached_until;

        // Rules 11 and 12.
        uint64_t last_attempt = 0;               // The last reply before the end of an eviction, whatever its result.
        Eviction evicted;                        // The last one that has succeeded.
        std::optional<Call> last_read;           // Of the last page, since the end of an eviction.
        uint64_t orphaned = 0;                   // The page of this reply or of an earlier one may be an orphan.
        uint64_t evicted_before_orphan_us = 0;   // When the last eviction before the first orphan began.
        std::set<uint64_t> idle_handles;         // They have been in a call since `orphaned` rose.
        std::map<uint64_t, uint64_t> suspects;   // Handles, and the times at which they became suspects.
        std::map<uint64_t, Overread> overreads;  // The last one of each handle.
        uint64_t watched_since_us = 0;           // In this period the kernel caches no attributes.
        uint64_t watched_until_us = 0;
    };
    // The kernel applies a reply when the calling thread runs again, and ignores one that was overtaken.
    struct Bounds {
        void include(uint64_t size);
        bool has_reached(uint64_t size) const { return size <= low && size <= seen; }
        uint64_t likely() const { return std::min(std::max(latest, low), high); }

        uint64_t low = 0;
        uint64_t high = 0;
        uint64_t latest = 0;                   // If the kernel has applied all replies in order.
        uint64_t seen = 0;                     // By the last probe, or by the last write when it began.
        std::optional<uint64_t> coming_write;  // The size that a write may have taken, until it arrives.
        uint64_t unanswered_end = 0;           // Of a write in answer_append() or answer_write().
        uint64_t first_call = 0;               // The sizes that earlier calls have found may be outdated.
        std::optional<uint64_t> unseen;        // The result of this mount's last change, until a probe has shown it.
        std::optional<uint32_t> changer;       // The thread that may not have stored the last reply of rule 13.
        std::optional<uint32_t> writer;        // That of the last write, until it has been awaited (rule 14).
        uint32_t truncations = 0;              // In flight.
        bool is_truncated = false;             // No other size has followed that of a truncation.
        Padding padding;
    };
    struct Append {
        uint64_t inode = 0;
        uint64_t handle = 0;
        uint64_t offset = 0;  // The kernel's.
        uint64_t end = 0;
    };
    struct HeldRead {
        uint64_t end() const { return read.offset + bytes.size(); }

        File::Read read;
        Payload bytes;
    };
    // A short reply whose thread may not have taken the size yet.
    struct PaddedRead {
        uint64_t call = 0;
        uint64_t inode = 0;
        uint64_t end = 0;
        std::optional<uint64_t> cpu_ms;  // The thread's CPU time at the first probe.
        uint64_t blocked_since_us = 0;  // All probes since then have found the thread blocked. 0: the last one did not.
    };
    struct HeldReply {
        Call call;
        uint64_t as_of_call = 0;  // It needs a size that is recent enough for the call with this number.
        uint64_t size = 0;
        Release release;
        uint64_t size_min = 0;           // Rule 9.
        uint64_t size_max = UINT64_MAX;  // Rule 10.
    };
    struct Target {
        pb::Attributes attributes;
        RecentChanges::Moment known;
        uint64_t next_call = 0;  // It is recent enough for all calls before this one.
    };
    // One change of the size: the pages are dropped, then the kernel asks, then it adopts the size.
    struct Attempt {
        enum class Phase : uint8_t { kDropping, kRefreshing, kOffered, kEnded };
        uint64_t id = 0;
        Phase phase = Phase::kDropping;
        Target target;
        uint64_t old_size = 0;
        uint64_t padded_from = UINT64_MAX;  // By the short replies since it began.
        uint32_t polls = 0;
        bool is_dropped = false;
    };
    struct Lock {
        enum class Phase : uint8_t { kNone, kWanted, kHeld, kUsed, kReleased, kUnavailable };
        bool is_held() const { return phase == Phase::kHeld || phase == Phase::kUsed; }
        bool is_in_flight() const { return phase != Phase::kNone && phase != Phase::kUnavailable; }

        Phase phase = Phase::kNone;
        Call call;
        uint32_t polls = 0;  // Since the last write.
    };
    // Exists while anything of the file is held or in flight.
    struct Resize {
        std::vector<HeldRead> reads;
        std::vector<HeldReply> replies;
        std::optional<Target> target;
        std::optional<Attempt> attempt;
        Lock lock;
        LastPage target_page;
        uint64_t newest_call = 0;          // The highest Target::next_call so far.
        uint64_t adopted_call = 0;         // Likewise of the targets that the kernel has adopted.
        uint64_t version = 0;              // Rises with all that outdates a probe in flight.
        uint64_t truncations = 0;          // Likewise for a fetch.
        uint64_t probe_write_end = 0;      // Of the writes since the probe began,
        uint64_t fetch_write_end = 0;      // and since the fetch did.
        uint64_t fetch_append_offset = 0;  // The lowest of the latter.
        uint32_t steps = 0;                // Drops and refreshes in flight.
        uint32_t failures = 0;
        bool needs_probe = true;
        bool is_probing = false;
        bool is_fetching = false;
        bool is_pausing = false;
        bool awaits_write = false;  // Rule 15.
    };

    void advance(uint64_t inode, Context& context);
    void send_safe_reads(uint64_t inode, Resize& resize, Context& context);
    bool doubts_probe(uint64_t inode, Resize& resize, uint64_t end);
    void read_again(uint64_t inode, Resize& resize, uint64_t size, Context& context);
    void release_replies(uint64_t inode, Resize& resize, uint64_t next_call, Context& context);
    bool has_size_for(const HeldReply& reply, uint64_t inode, const Resize& resize) const;
    void note_adopted(uint64_t inode, Resize& resize, uint64_t next_call);
    bool has_overtaken_reply(uint64_t inode, const Resize& resize) const;
    void release_early(uint64_t inode, Resize& resize, const std::function<bool(const Call&)>& is_due,
                       Context& context);
    void limit_hold(uint64_t inode, const Call& call, uint64_t limit_us, Context& context);
    void limit_locked_refresh(uint64_t inode, uint64_t attempt, Context& context);
    void send_step(pb::InodeStep::Kind kind, uint64_t inode, Then then, Context& context);
    void probe(uint64_t inode, Resize& resize, Context& context);
    bool waits_for_changer(uint64_t inode, Resize& resize, Context& context);
    void on_probed(uint64_t inode, Resize& resize, uint64_t size, Context& context);
    void on_unreachable(uint64_t inode, Resize& resize, Context& context);
    void fetch_target(uint64_t inode, Resize& resize, Context& context);
    void on_fetched(uint64_t inode, Resize& resize, Target target, Context& context);
    void begin_attempt(uint64_t inode, Resize& resize, Context& context);
    void continue_attempt(uint64_t inode, Resize& resize, Context& context);
    void fail_attempt(uint64_t inode, Resize& resize, Context& context);
    void pause(uint64_t inode, Resize& resize, uint32_t count, Context& context);

    // kernel_sizes_appends.cc
    uint64_t page_bytes() const;
    uint64_t page_of(uint64_t offset) const { return offset / page_bytes() * page_bytes(); }
    Next hold_write(const Call& call, uint64_t inode, uint64_t end);  // Returns the function that answers it.
    void drop_appended_pages(const Append& append, const Next& answer, Context& context);
    void confirm_append(const Append& append, const Next& answer, Context& context);
    uint64_t safe_end(uint64_t inode, const Resize& resize);
    bool would_expose_append(uint64_t inode, const Resize& resize);
    bool has_appender(uint64_t inode) const;
    void ask_for_lock(uint64_t inode, Resize& resize, Context& context);
    bool waits_for_lock(uint64_t inode, Resize& resize, Context& context);
    void release_lock(Resize& resize, Context& context);
    void read_last_page(uint64_t inode, uint64_t size, Then then, Context& context);
    bool waits_for_target_page(uint64_t inode, Resize& resize, Context& context);
    void unblock_writer(uint64_t inode, Resize& resize, Context& context);
    void send_short_read(uint64_t inode, const File::Read& read, Payload bytes, Context& context);

    // kernel_sizes_readers.cc
    void send_padded(uint64_t inode, const File::Read& read, Payload bytes, Context& context);
    // Runs `next` when rule 8 allows this size, which is usually at once.
    void after_readers(uint64_t inode, uint64_t size, const Next& next, Context& context, uint64_t waited_us = 0);
    // Call it before the last page is dropped, and its result afterwards. That runs `next` when no reader has the page.
    // `writer` is the handle of the write that raises the size, or 0.
    Next retire_padding(uint64_t inode, uint64_t writer, Next next);
    bool has_cached_padding(uint64_t inode) const;  // There is a padded page, and the mount has not dropped it.
    // Runs `next` when each reader has either the cached last page or none.
    void after_stale_padding(uint64_t inode, uint64_t writer, const Next& next, Context& context);
    // Without the hidden threads of the `idle` handles.
    std::set<uint32_t> readers_of(uint64_t inode, const std::set<uint64_t>& idle) const;
    bool has_hidden_reader(uint64_t inode, uint64_t writer) const;
    void await_readers(uint64_t inode, uint64_t writer, const Next& next, Context& context);
    std::set<uint32_t> awaited_threads(uint64_t inode, uint64_t writer, const Context& context) const;
    void end_wait_early(uint64_t inode, uint64_t writer, const std::shared_ptr<Next>& waiting, Context& context);
    void await_threads(uint64_t inode, uint64_t writer, const Next& next, Context& context);
    void forget_cached_padding(Padding* padding);
    static bool has_taken_size(const pb::ThreadState& state, PaddedRead* read, const Context& context);

    // kernel_sizes_hidden.cc
    bool evict(uint64_t inode, Context& context);  // Starts an eviction if one is needed. Returns whether one runs.
    void send_eviction(uint64_t inode, uint32_t round, Context& context);
    bool may_evict(uint64_t inode) const;
    bool is_being_filled(const Padding& padding, const Context& context) const;
    // Evicts the last page with a number above `event`, and drops the others from the offset `from` on.
    using Tried = std::function<void(bool is_done, Context& context)>;
    void drop_around_last_page(uint64_t inode, uint64_t from, uint64_t event, const Tried& tried, Context& context);
    void begin_drop(uint64_t inode);
    void end_drop(uint64_t inode);
    void note_orphans(uint64_t inode);  // The padded page is being dropped.
    void outwait_orphans(uint64_t inode, Context& context);
    void watch_reads(uint64_t inode, Context& context);
    // Those that are known to be in no overread, apart from any that were last active before `since_us`.
    std::set<uint64_t> handles_within_size(uint64_t inode, uint64_t now_us, uint64_t since_us) const;
    void note_filler(uint64_t inode, const File::Read& read, Context& context);
    void suspect_all_readers(uint64_t inode, Context& context);
    std::set<uint64_t> suspects_of(uint64_t inode, uint64_t now_us) const;
    void after_suspects(uint64_t inode, uint64_t writer, const Next& next, Context& context);

    std::map<uint64_t, Bounds> bounds_;            // Of the regular files that the kernel knows.
    std::map<uint32_t, PaddedRead> padded_reads_;  // By thread.
    std::map<uint64_t, Resize> resizes_;
    std::map<uint64_t, std::vector<Next>> evictions_;  // Those in flight, with what waits for them.
    std::multiset<uint64_t> drops_;                    // Inodes whose pages are being dropped outside of a resize.
    uint64_t next_attempt_ = 1;
    uint64_t padding_events_ = 0;
};

}  // namespace sandstore
