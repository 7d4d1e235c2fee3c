// The people of `sandstore demo --secure`: an administrator, and a plain user with a home.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

struct DemoUser {
    std::string name;
    std::string access_key;
    std::string secret;
};

// Makes this process's user the owner of the root directory, unless it already has an owner other than root, so that
// the user can write to a mount. Throws std::runtime_error.
void take_root_directory(const std::vector<std::string>& servers);

// As root; the administrator first. Those of an earlier demo in the same directory get new keys. Throws
// std::runtime_error with a sentence.
std::vector<DemoUser> make_demo_users(const std::vector<std::string>& servers);

}  // namespace sandstore
