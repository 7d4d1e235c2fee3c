// The etcd cluster that is imported. Calls move to another endpoint when one fails, and log in again as needed.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "apps/etcd_import/rpc_client.h"
#include "messages/etcd_wire.pb.h"

namespace sandstore::etcd_import {

using Etcd = pb::Etcd;
using Alarm = pb::etcd_wire::Alarm;

struct SourceOptions {
    struct Endpoint {
        HostPort address;
        bool has_tls = false;
    };
    std::vector<Endpoint> endpoints;
    TlsFiles tls;
    std::string user;  // Empty: no login.
    std::string password;
};

// The source cannot supply a revision any more, so the keys must be read again at a newer one.
struct HistoryLost : std::runtime_error {
    HistoryLost() : std::runtime_error("the source compacts its history faster than it can be read") {}
};

Etcd::RangeRequest keys_from(const std::string& key);  // An empty key stands for all keys.

// Every function throws std::runtime_error.
class Source {
 public:
    explicit Source(SourceOptions options);  // Checks that all keys can be read.

    uint64_t cluster_id() const { return cluster_id_; }
    int64_t revision();  // Linearizable.
    int64_t count(int64_t revision);
    Etcd::RangeResponse page(const std::string& from, int64_t revision);
    // Returns the events of one or more whole revisions that follow `revision`. The next one must exist.
    std::vector<Etcd::Event> events_after(int64_t revision);
    std::set<int64_t> leases();
    int64_t granted_ttl_s(int64_t lease);  // 0: it has ended.

    std::vector<uint64_t> members();  // Their IDs.
    std::vector<Alarm> alarms();
    void set_alarm(const Alarm& alarm, bool is_raised);
    bool refuses_changes();  // Whether etcd enforces a CORRUPT alarm. It may list one that it does not enforce.

    bool waits_out_outages = false;  // Otherwise a call fails once each endpoint has failed twice.

 private:
    template <typename Response>
    Response call(std::string_view method, const Proto& request);
    void with_retries(const std::function<void()>& attempt);
    void connect();

    const SourceOptions options_;
    size_t endpoint_ = 0;
    std::unique_ptr<RpcClient> client_;
    uint64_t cluster_id_ = 0;
    int64_t revision_seen_ = 0;
    int64_t page_keys_ = 100;
};

}  // namespace sandstore::etcd_import
