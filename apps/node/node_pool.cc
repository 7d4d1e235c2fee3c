#include "apps/node/node_pool.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "actors/cluster/identity.h"
#include "actors/cluster/member_record.h"
#include "apps/common/files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::string problem_with_pool(const std::string& directory, const std::string& id) {
    if (exists(str_cat(directory, "/", kIdentityFile)))
        return str_cat(directory, " holds the data of one node: start it without --pool");
    return is_node_name(id) ? "" : str_cat("with --pool, the node ID ", id, " is too long");
}

}  // namespace

std::string name_node_of_pool(const std::string& running_id, std::string* node_id, std::string* data_directory) {
    const size_t dash = running_id.rfind('-');
    *node_id += dash == std::string::npos ? "-1" : running_id.substr(dash);
    std::string problem = problem_with_pool(*data_directory, *node_id);
    str_append(data_directory, "/", *node_id);
    return problem;
}

std::string claim_node_of_pool(std::string* node_id, std::string* data_directory) {
    constexpr int kPoolNodesMax = 1000;
    for (int number = 1; number <= kPoolNodesMax; ++number) {
        const std::string id = str_cat(*node_id, "-", number);
        if (std::string problem = problem_with_pool(*data_directory, id); !problem.empty()) return problem;
        const std::string path = str_cat(*data_directory, "/", id);
        int error = make_directories(path);
        if (error == 0) error = sync_directory_of(path);
        const int directory = error == 0 ? ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
        if (directory >= 0 && ::flock(directory, LOCK_EX | LOCK_NB) == 0) {
            *node_id = id;
            *data_directory = path;
            return "";
        }
        if (error == 0) error = errno;
        if (directory >= 0) ::close(directory);
        if (error != EWOULDBLOCK) return str_cat("cannot use ", path, ": ", std::generic_category().message(error));
    }
    return str_cat("all ", kPoolNodesMax, " nodes of the pool in ", *data_directory, " are running");
}

}  // namespace sandstore
