#include "services/status/mount_json.h"

#include "runtime/text/escape_utf8.h"

namespace sandstore {
namespace {

Json::Value holding_json(const pb::MountStatus::Held& held) {
    Json::Value json;
    json["inode"] = Json::UInt64{held.inode()};
    json["path"] = held.path().empty() ? Json::Value() : escape_invalid_utf8(held.path());
    if (!held.has_lock()) return json;
    const pb::Lock& lock = held.lock();
    json["kind"] = lock.whole_file() ? "flock" : "fcntl";
    json["type"] = lock.type() == pb::LOCK_TYPE_WRITE ? "write" : "read";
    json["begin"] = Json::UInt64{lock.begin()};
    json["end"] = lock.end() == 0 ? Json::Value() : Json::UInt64{lock.end()};
    json["pid"] = lock.process();
    json["waiting"] = held.waiting();
    return json;
}

}  // namespace

Json::Value mount_json(const pb::MountStatus& mount) {
    Json::Value json;
    const pb::MountDescription& about = mount.description();
    json["id"] = Json::UInt64{mount.id()};
    json["host"] = escape_invalid_utf8(about.host());
    json["mount_point"] = escape_invalid_utf8(about.mount_point());
    json["directory"] = escape_invalid_utf8(about.directory());
    json["pid"] = about.process();
    json["version"] = escape_invalid_utf8(about.version());
    json["read_only"] = about.read_only();
    json["silent_ms"] = Json::UInt64{mount.silent_us() / 1000};
    json["lock_count"] = Json::UInt64{mount.lock_count()};
    json["locks"] = json["delegations"] = Json::arrayValue;
    for (const auto& lock : mount.locks()) json["locks"].append(holding_json(lock));
    for (const auto& delegation : mount.delegations()) json["delegations"].append(holding_json(delegation));
    return json;
}

}  // namespace sandstore
