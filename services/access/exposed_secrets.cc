#include "services/access/exposed_secrets.h"

namespace sandstore {

Json::Value exposed_secrets(const Directory& directory, const ClusterKey& key, const std::string& after) {
    constexpr size_t kRecordsPerPage = 100;
    const ClusterKey current = key.accepted().front();
    Json::Value page(Json::objectValue);
    size_t examined = 0;
    for (auto at = directory.records().upper_bound(after); at != directory.records().end(); ++at) {
        const auto& [path, record] = *at;
        const std::string name = path.substr(path.find('/') + 1);
        const std::string user = record.fields["user"].asString();
        if (!record.sealed.empty() && !current.open_secret(name, user, record.sealed) &&
            !key.open_secret(name, user, record.sealed).value_or("").empty()) {
            Json::Value& secret = page["secrets"].append(Json::objectValue);
            secret["path"] = path;
            secret["user"] = user;
        }
        if (++examined < kRecordsPerPage) continue;
        page["after"] = path;
        break;
    }
    return page;
}

}  // namespace sandstore
