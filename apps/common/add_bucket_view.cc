#include "apps/common/add_bucket_view.h"

#include <unistd.h>

#include "client/client_actor.h"
#include "net/sleep.h"
#include "services/objects/bucket_view.h"

namespace sandstore {

s3::BucketView& add_bucket_view(EventRuntime& runtime, uint64_t timeout_us) {
    const auto world = [&](const std::map<std::string, std::string>& nodes) {
        return s3::World{.dispatcher = runtime.dispatcher(),
                         .nodes = nodes,
                         .make_client = [] { return std::make_unique<ClientActor>(); },
                         .sleep = std::bind_front(sleep_on, runtime.base()),
                         .random = nullptr,
                         .timeout_us = timeout_us,
                         .is_outside = true};
    };
    return runtime.own_port(kViewAddress, std::make_unique<s3::BucketView>(world, geteuid()));
}

}  // namespace sandstore
