#include "services/access/member_endpoints.h"

namespace sandstore {

Json::Value member_endpoints(const pb::ClusterStatus& status) {
    Json::Value all(Json::arrayValue);
    for (const pb::NodeStatus& node : status.nodes()) {
        if (node.address().empty()) continue;
        Json::Value& json = all.append(Json::objectValue);
        json["id"] = node.id();
        json["address"] = node.address();
        json["up"] = node.up();
        json["http_address"] = node.http_address();
        json["s3_url"] = node.s3_url();
        json["s3_region"] = node.s3_region();
        json["search_url"] = node.search_url();
        json["etcd_api_url"] = node.etcd_api_url();
    }
    return all;
}

}  // namespace sandstore
