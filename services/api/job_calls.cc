// Rebalancing and maintenance stand in the log as jobs. To begin or end one twice is to do it once.
#include "services/api/calls.h"
#include "services/s3/protocol/words.h"

namespace sandstore::api {
namespace {

const char* name_of(pb::JobKind kind) {
    return kind == pb::JOB_REBALANCE ? "rebalance" : "maintenance";
}

pb::JobKind kind_of(const Call& call) {
    return call.exchange.head().path().starts_with("/cluster/rebalance") ? pb::JOB_REBALANCE : pb::JOB_MAINTENANCE;
}

Task<bool> end(s3::Router& router, uint64_t id) {
    if (id == 0) co_return false;
    Message request;
    request->mutable_mutation()->mutable_end_job()->set_job_id(id);
    const Message reply = co_await router.ask_root(std::move(request), pb::STATUS_ENOENT);
    co_return s3::status_of(reply).code() == pb::STATUS_OK;
}

}  // namespace

// Which there are the log says, and how far they are the leader, once it has begun.
Answer get_jobs(Call& call) {
    Message question;
    question->mutable_query()->mutable_chunks_of_node()->set_every_node(true);
    question->mutable_query()->mutable_chunks_of_node()->set_limit(1);
    const Message reply = co_await call.router.ask_root(std::move(question));
    const Json::Value status = co_await get_status(call);
    Json::Value jobs(Json::arrayValue);
    for (const pb::Job& job : reply->query_result().jobs()) {
        Json::Value& line = jobs.append(Json::objectValue);
        line["id"] = job.id();
        line["kind"] = name_of(job.kind());
        for (const Json::Value& progress : status["copies"]["jobs"]) {
            if (progress["id"].asUInt64() == job.id()) line = progress;
        }
    }
    co_return jobs;
}

Answer cancel_job(Call& call) {
    const bool was_there = co_await end(call.router, s3::whole_number(call.name).value_or(0));
    if (!was_there) s3::fail(kNotFound, "no such job");
    co_return Json::objectValue;
}

Answer get_job(Call& call) {
    const Json::Value jobs = co_await get_jobs(call);
    Json::Value json;
    for (const Json::Value& job : jobs) {
        if (job["kind"] == name_of(kind_of(call))) json["job"] = job;
    }
    json["active"] = json.isMember("job");
    co_return json;
}

Answer start_job(Call& call) {
    Message request;
    request->mutable_mutation()->mutable_start_job()->set_kind(kind_of(call));
    co_await call.router.ask_root(std::move(request), pb::STATUS_EEXIST);
    if (kind_of(call) == pb::JOB_REBALANCE) call.code = kAccepted;
    co_return co_await get_job(call);
}

Answer end_job(Call& call) {
    const Json::Value before = co_await get_job(call);
    co_await call.permit.confirm();
    co_await end(call.router, before["job"]["id"].asUInt64());
    co_return co_await get_job(call);
}

}  // namespace sandstore::api
