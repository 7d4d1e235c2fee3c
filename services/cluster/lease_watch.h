// Decides from repeated reads of its row whether another node's JobLease has expired.
#pragma once

#include <cstdint>

namespace sandstore::cluster {

class LeaseWatch {
 public:
    // Call after each read, with the fields of the pb::TableRow.
    void note(uint64_t version, uint64_t heartbeat, uint64_t now_us) {
        if (version != version_ || heartbeat != heartbeat_) since_us_ = now_us;
        version_ = version;
        heartbeat_ = heartbeat;
    }
    // `asked_us` is when the last read began: a heartbeat since then would not make the takeover's write fail.
    bool has_expired(uint64_t asked_us, uint64_t expiry_us) const {
        return version_ == 0 || asked_us >= since_us_ + expiry_us;
    }

 private:
    uint64_t version_ = 0;
    uint64_t heartbeat_ = 0;
    uint64_t since_us_ = 0;
};

}  // namespace sandstore::cluster
