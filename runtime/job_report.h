// How a background job outside the actors makes its failures visible in /health, `status` and the metrics.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/dispatcher.h"
#include "runtime/message.h"

namespace sandstore {

// Call it on the loop after every round of the job, with an empty `error` if the round succeeded. `job` is a constant
// that docs/reference/health.md lists.
inline void report_job(Dispatcher& dispatcher, std::string_view job, std::string error) {
    Message health;
    health->mutable_job_health()->set_job(std::string(job));
    health->mutable_job_health()->set_error(std::move(error));
    dispatcher.send(pb::ACTOR_STATUS, std::move(health));
}

}  // namespace sandstore
