// The mount's registration with the cluster (KeepFiles), which is the lease on its locks and unlinked open files.
#pragma once

#include <deque>
#include <set>
#include <vector>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountRegistration : public MountPart {
 public:
    static constexpr uint64_t kKeepDelayUs = 50'000;  // Removals are acknowledged in batches.
    static constexpr uint64_t kRenewUs = 15'000'000;

    using MountPart::MountPart;

    void keep_files(Context& context);
    void release_if_unused(uint64_t inode, Context& context);
    void lose_registration(Context& context);
    // A change journal waits to be told when such a file is no longer open for writing.
    void note_awaited(const pb::Attributes& attributes, Context& context);
    void note_closed(uint64_t inode, Context& context);

    void start(ReplyTo starter, Context& context);  // Replies when the first KeepFiles has ended.
    void leave(Then then, Context& context);
    void after_renewal(Next next, Context& context);
    // Renews at once if the mount may have been evicted, or has yet to describe itself.
    void check(const pb::Changes& changes, Context& context);
    void add_removals(const pb::Changes& changes, Context& context);
    void acknowledge_removals(Context& context);
    void forget_removals() { removals_.clear(); }
    // A lost registration is not replaced while a fenced change is in flight.
    void begin_fenced() { ++fenced_stores_; }
    void end_fenced() { --fenced_stores_; }
    bool is_registered() const { return is_registered_; }
    bool is_described() const { return is_described_; }
    bool is_leaving() const { return leaving_; }
    uint64_t epoch() const { return registration_; }

    void resume(Context& context);  // Instead of start(), after restore().
    void save(SavedState* state) const;
    void restore(const SavedState& state);

 private:
    struct Removals {
        uint64_t index = 0;    // All removals up to this entry are in this batch or in earlier ones.
        uint64_t barrier = 0;  // Calls before this one may still give the kernel one of these inodes.
        std::vector<uint64_t> inodes;
    };

    bool must_describe() const;
    void renew(Context& context);
    void keep_files_soon(uint64_t delay_us, Context& context);
    void on_kept(const pb::KeepFiles& request, const Message& reply, Context& context);

    ReplyTo starter_;  // Waits for the first KeepFiles.
    bool is_registered_ = false;
    bool is_described_ = false;
    bool leaving_ = false;
    uint64_t registration_ = 0;  // Rises when a registration is lost.
    uint64_t renewed_clock_us_ = 0;
    size_t fenced_stores_ = 0;  // In flight.
    bool keeping_ = false;      // One KeepFiles at a time: a later one must not be applied before an earlier one.
    bool keep_again_ = false;
    bool keeping_soon_ = false;
    bool keeps_singly_ = false;     // One of to_keep_ is gone, which fails a whole request.
    std::vector<Next> after_kept_;  // Run when the next KeepFiles has succeeded.
    std::deque<Removals> removals_;
    uint64_t acknowledged_index_ = 0;
    std::set<uint64_t> kept_;        // Removed files that the kernel still knows.
    std::set<uint64_t> to_keep_;     // The cluster has yet to be told of these,
    std::set<uint64_t> to_release_;  // and that these are no longer needed.
    std::set<uint64_t> awaited_;     // See note_awaited().
};

}  // namespace sandstore
