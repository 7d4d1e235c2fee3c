// Keeps the target equal to the source at one revision. The two stores are its only lasting state, so any run resumes.
#pragma once

#include <map>

#include "apps/etcd_import/target.h"

namespace sandstore::etcd_import {

// Every function throws std::runtime_error. Where the source has compacted a needed revision, they copy again.
class Mirror {
 public:
    Mirror(Source& source, Target& target) : source_(source), target_(target) {}

    void catch_up();  // Applies all that the source has committed so far. The first call copies.
    // Catches up, reads every key from both sides and every lease from the target, and throws if one differs.
    void verify();
    void verify_count();  // The same for the number of keys alone, which is quick.
    // Reads TTLs again that may be stale: between two rounds, a client can end a lease and grant one with the same ID.
    // It skips the IDs that etcd has chosen, which etcd never repeats, because writes wait for each request.
    void refresh_ttls();
    int64_t revision() const { return revision_; }
    std::set<int64_t> leases() const;
    int64_t shortest_ttl_s() const;  // 0: there is no lease.

 private:
    // Either is null if its side lacks the key.
    using OnDifference = std::function<void(const Etcd::KeyValue* wanted, const Etcd::KeyValue* found)>;

    int64_t source_revision();
    void catch_up_and(const std::function<void()>& check);
    void compare(int64_t revision, const OnDifference& on_difference);
    void copy_keys(int64_t revision);
    void apply_events();
    void copy_key(const Etcd::KeyValue& pair);
    void copy_lease(int64_t id);
    void copy_leases();
    [[noreturn]] void fail_verification(std::string_view difference);

    Source& source_;
    Target& target_;
    int64_t revision_ = 0;               // The source's, whose keys the target has. 0: unknown.
    std::map<int64_t, int64_t> ttls_s_;  // Of the leases that this run has set.
};

}  // namespace sandstore::etcd_import
