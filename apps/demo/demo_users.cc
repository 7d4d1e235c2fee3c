#include "apps/demo/demo_users.h"

#include <unistd.h>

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

Result<pb::Attributes> change_owner(Client& client, const char* path, uint32_t uid, uint32_t gid) {
    pb::SetAttributes owner;
    owner.mutable_at()->set_path(path);
    owner.set_uid(uid);
    owner.set_gid(gid);
    return client.set_attributes(owner);
}

void make_home(const ClientOptions& options) {
    Client client(options);
    Result<pb::Attributes> made = client.make_directory(kHome, true);
    if (made.ok()) made = change_owner(client, kHome, kUid, kUid);
    if (!made.ok()) throw std::runtime_error(str_cat(kHome, ": ", made.text()));
}

}  // namespace

void take_root_directory(const std::vector<std::string>& servers) {
    if (geteuid() == 0) return;
    ClientOptions options;
    options.servers = servers;
    Client client(options);
    Result<pb::Attributes> root = client.stat("/");
    if (root.ok() && root->uid() == 0) root = change_owner(client, "/", geteuid(), getegid());
    if (!root.ok()) throw std::runtime_error(str_cat("cannot change the owner of /: ", root.text()));
}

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
