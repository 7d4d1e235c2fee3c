// Keeps etcd's keys and leases from changing during the switch, with an alarm of the type CORRUPT. etcd then serves
// reads, watches and keepalives, but refuses puts, deletes, transactions that write, compactions, and the grant,
// revocation and expiry of leases. NOSPACE would not do, since it stops only puts and grants.
#pragma once

#include "apps/etcd_import/source.h"

namespace sandstore::etcd_import {

// The alarm outlives the process. Anybody can disarm it, so the caller must still look for changes.
class Fence {
 public:
    // Changes nothing. Throws std::runtime_error if etcd has found real corruption.
    explicit Fence(Source& source);

    void raise();  // Throws std::runtime_error, after which the alarm may or may not be raised.
    // Undoes raise() where that is safe. Returns a sentence about the state of etcd.
    std::string_view undo();

 private:
    Source& source_;
    bool was_raised_ = false;  // By an earlier run.
};

}  // namespace sandstore::etcd_import
