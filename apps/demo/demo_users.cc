#include "apps/demo/demo_users.h"

#include <stdexcept>

#include "apps/operator/access_call.h"
#include "client/client.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint32_t kUid = 1000;
constexpr const char* kHome = "/users/ada";

DemoUser make_user(const ClientOptions& options, const std::string& name, const Json::Value& record) {
    access_call(options.servers, options.timeout_us, "PUT", "users/" + name, record);
    Json::Value whose;
    whose["user"] = name;
    const Json::Value key = access_call(options.servers, options.timeout_us, "POST", "keys", whose);
    return {name, key["name"].asString(), key["secret"].asString()};
}

void make_home(const ClientOptions& options) {
    Client client(options);
    pb::SetAttributes owner;
    owner.mutable_at()->set_path(kHome);
    owner.set_uid(kUid);
    owner.set_gid(kUid);
    Result<pb::Attributes> made = client.make_directory(kHome, true);
    if (made.ok()) made = client.set_attributes(owner);
    if (!made.ok()) throw std::runtime_error(str_cat(kHome, ": ", made.text()));
}

}  // namespace

std::vector<DemoUser> make_demo_users(const std::vector<std::string>& servers) {
    ClientOptions options;
    options.servers = servers;
    make_home(options);
    Json::Value admin;
    admin["role"] = "admin";
    Json::Value ada;
    ada["uid"] = kUid;
    ada["exports"].append(str_cat(kHome, ":rw"));
    return {make_user(options, "admin", admin), make_user(options, "ada", ada)};
}

}  // namespace sandstore
