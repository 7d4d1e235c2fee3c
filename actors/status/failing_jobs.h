// The background jobs of this node that keep failing, for its status line and metrics. A single failure, as during an
// election, is only counted.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "messages/cluster.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class FailingJobs {
 public:
    static constexpr size_t kErrorBytesMax = 600;

    void note(const pb::JobHealth& health, Context& context);
    void add_to(pb::NodeStatus* line) const;

 private:
    struct Failure {
        std::string error;
        bool is_repeated = false;
    };

    std::map<std::string, Failure> failures_;                                          // By job.
    std::map<std::string, google::protobuf::RepeatedPtrField<pb::FeedStatus>> feeds_;  // Likewise.
    std::optional<pb::NodeKeyState> keys_;
};

}  // namespace sandstore
