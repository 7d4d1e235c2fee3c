// Reads Sandstore's records from etcd, however large the other values beside them are. It performs no I/O: the caller
// sends request() to /v3/kv/range and reports the outcome, until is_done().
//
// Normally one request returns everything. If that response exceeds kJsonBytesMax, the scan lists the keys without
// their values, and then reads the member records in ranges that it halves until they fit. A value that is too large on
// its own is reported as EtcdRecord::too_large, and the values of unrelated keys are not read at all.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "actors/etcd/etcd_range.h"

namespace sandstore {

class RecordScan {
 public:
    // Limits of the slow path: keys listed below each prefix, and the size of a value that is kept.
    static constexpr size_t kKeysMax = 1024;
    static constexpr size_t kValueBytesMax = size_t{32} << 10;

    bool is_done() const { return steps_.empty(); }
    // Returns the body of the next request. The scan must not be done.
    std::string request() const;
    // Takes the body of a response with HTTP status 200. Returns an empty string, or why the response is unusable.
    std::string on_response(std::string_view body);
    // Notes that the response exceeded kJsonBytesMax. Returns an empty string, or why the scan cannot continue.
    std::string on_too_large();
    // Returns the records found so far, in the order of their keys.
    std::vector<EtcdRecord> records() const;

 private:
    enum class Kind { kEverything, kOtherKeys, kMemberKeys, kValues };
    struct Step {
        Kind kind = Kind::kEverything;
        std::vector<std::string> keys = {};  // For kValues; sorted.
    };

    void add_member_keys(const std::vector<EtcdRecord>& listed);
    void add_values(const Step& step, std::vector<EtcdRecord> found);

    std::deque<Step> steps_ = {Step()};
    std::map<std::string, EtcdRecord> records_;
};

}  // namespace sandstore
