// The table search:tasks, which the first write creates:
//
//   running/KEY   a running task. The row is leased, so it ends when the task's node stops renewing it.
//   result/KEY    the task's result. Until it has one, the failure that applies if its node is lost.
//   lifecycle     the node that applies lifecycle policies; leased.
//
// Values are JSON. The tasks throw Error: 503 without a majority of the masters, and 429 on a full disk.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/task.h"
#include "search/base/json.h"

namespace sandstore::s3 {
class Router;
}

namespace sandstore::search {

class TaskTable {
 public:
    explicit TaskTable(s3::Router& router) : router_(router) {}

    Task<pb::TableRow> get(std::string key);  // Its version is 0 if there is none.
    Task<std::vector<pb::TableRow>> list(std::string prefix, bool keys_only);
    Task<pb::RowsChanged> change(pb::ChangeRows request);
    // Renews a lease or, with 0, starts one, and returns its id. Throws 500 if it has expired.
    Task<uint64_t> lease(uint64_t lease_id, uint64_t lifetime_us);

    static Json value_of(const pb::TableRow& row);  // Throws corrupt().
    static void add_put(pb::ChangeRows* request, const std::string& key, const Json& value, uint64_t lease_id = 0);
    static void add_removal(pb::ChangeRows* request, const std::string& key);
    static void add_condition(pb::ChangeRows* request, const std::string& key, uint64_t version);

 private:
    Task<std::vector<pb::TableRow>> read(std::string from, std::string to, bool keys_only);
    Task<pb::MutationResult> mutate(pb::Mutation mutation);

    s3::Router& router_;
};

}  // namespace sandstore::search
