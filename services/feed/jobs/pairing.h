// The parts of the commands that pair two buckets, and part them again. Each site has a rule of the same name, and the
// site that gets the operator's command passes it on to the other. Tasks throw cluster::Error.
#pragma once

#include <string>

#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

class Pairing {
 public:
    // All must outlive it. Sentences for the operator are appended to the member `notes` of `response`.
    Pairing(Site& site, const Json::Value& request, ReplicationRule* rule, Json::Value* response);

    void check_request() const;  // It refuses what only a one-way rule has.
    Task<> check_source(const Documents& all) const;
    Task<> pair(PeerReport peer);    // For `add`, before the rule is stored.
    Task<> resync(PeerReport peer);  // Likewise.
    Task<> part();                   // For `rm`, after the rule is removed.

 private:
    bool is_from_peer() const { return request_.isMember("pair"); }
    void check_peer(const PeerReport& peer) const;
    Task<> mark_bucket(bool draws_site);
    Task<std::string> own_origin() const;
    Task<> add_at_peer();
    Task<> command_peer(Json::Value request) const;  // Throws as RemoteBucket::call().
    void note(const std::string& sentence);

    Site& site_;
    const Json::Value& request_;
    const std::string name_;
    ReplicationRule& rule_;
    Json::Value& response_;
};

// After a forced recovery, new writes to the rule's bucket must not count as following the ones that it has lost.
Task<> draw_site_if_recovered(Site& site, const ReplicationRule& rule);

}  // namespace sandstore::feed
