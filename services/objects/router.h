// The object store's use of the cluster's Router.
#pragma once

#include "services/cluster/router.h"
#include "services/objects/errors.h"

namespace sandstore::s3 {

using cluster::is_at, cluster::Reading, cluster::Router, cluster::status_of, cluster::World;
using cluster::kElectionPollUs, cluster::kElectionWaitUs;

// Router::ask_table(), with NoSuchBucket for a missing table.
inline Task<Message> ask_bucket(Router& router, std::string table, std::string row, Message request,
                                Reading* reading = nullptr) {
    try {
        co_return co_await router.ask_table(std::move(table), std::move(row), std::move(request), reading);
    } catch (const Error& error) {
        if (error.code == cluster::kNoSuchTable) fail_without_bucket();
        throw;
    }
}

}  // namespace sandstore::s3
