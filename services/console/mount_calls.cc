// Lists and evicts mounts, like `sandstore cluster mounts` and `evict`. IDs are strings, because they have 64 bits.
#include "services/console/handlers.h"
#include "services/status/mount_json.h"

namespace sandstore::console {

Task<> list_mounts(Call& call) {
    Message request;
    request->mutable_query()->mutable_list_mounts()->set_after(call.number("after", 0, 0, UINT64_MAX));
    Message reply = co_await call.ask(std::move(request));
    pb::QueryResult& page = *reply->mutable_query_result();
    call.result["mounts"] = Json::arrayValue;
    call.result["next"] = Json::Value();
    for (pb::MountStatus& mount : *page.mutable_mounts()) {
        mount.set_silent_us(mount.silent_us() + page.clock_age_us());
        call.result["mounts"].append(mount_json(mount))["id"] = str_cat(mount.id());
        if (page.more()) call.result["next"] = str_cat(mount.id());
    }
}

Task<> evict_mount(Call& call) {
    Message request;
    request->mutable_mutation()->mutable_evict_mount()->set_id(s3::whole_number(call.name).value_or(0));
    co_await call.ask(std::move(request));
}

}  // namespace sandstore::console
