// What answers the paths of the cluster API. Each throws s3::Error, of which the code and the sentence are told.
#pragma once

#include "runtime/json/strict_json.h"
#include "services/api/cluster_api.h"

namespace sandstore::api {

inline constexpr s3::ErrorCode kNotFound{404, "NotFound"}, kConflict{409, "Conflict"};
inline constexpr int kAccepted = 202;

// The permission by which a call was admitted.
struct Permit {
    std::shared_ptr<Gatekeeper> keeper;  // Null: authentication is off.
    Guest guest;
    Need need;

    // Throws AccessDenied if the key or permission was removed since. Call it before a change that follows a wait.
    Task<> confirm() const;
};

struct Call {
    ClusterApi& api;
    s3::Router& router;
    HttpExchange& exchange;
    const std::string& body;
    std::string name;  // What the path has in the place of {}.
    std::string access_key;
    Permit permit;
    int code = 200;
    std::string rendered = {};  // JSON that replaces the result.
};
using Answer = Task<Json::Value>;

HttpAnswerText refusal_of(const pb::Status& status);  // For a failure of RequestAccess.

// overview.cc
Task<bool> serves_only_reads(cluster::Router& router);  // As the survivor of two voters.
Answer get_overview(Call& call);
Answer start_repair(Call& call);

// request_calls.cc
Answer get_requests(Call& call);

// node_calls.cc
Json::Value nodes_of(const pb::ClusterStatus& status);  // The response of GET /cluster/nodes.
Answer get_health(Call& call);
Answer get_status(Call& call);
Answer get_nodes(Call& call);
Answer get_node(Call& call);
Answer drain(Call& call);
Answer undrain(Call& call);
Answer decommission(Call& call);
Answer remove_node(Call& call);
Answer shrink(Call& call);
Answer get_tolerance(Call& call);
Answer set_tolerance(Call& call);
Answer get_groups(Call& call);

// job_calls.cc; the last three are about the kind that the path names.
Answer get_jobs(Call& call);
Answer cancel_job(Call& call);
Answer get_job(Call& call);
Answer start_job(Call& call);
Answer end_job(Call& call);

// metric_calls.cc
Answer get_metrics(Call& call);
Answer get_node_metrics(Call& call);
Answer get_replication(Call& call);
Answer get_storage(Call& call);
Answer compare(Call& call);

// bucket_calls.cc
Answer get_buckets(Call& call);
Answer get_bucket(Call& call);
Answer get_usage(Call& call);
Answer presign(Call& call);

}  // namespace sandstore::api
