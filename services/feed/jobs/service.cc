#include "services/feed/jobs/service.h"

#include "runtime/async/job_runner.h"
#include "runtime/hex.h"
#include "runtime/text/escape_utf8.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/job.h"
#include "services/status/feed_status.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kRenewalUs = 1'000'000;
constexpr uint64_t kLeaseExpiryUs = 5'000'000;
constexpr uint64_t kLeaseHeldUs = 4'500'000;
constexpr uint64_t kSupervisionPerNodeUs = 50'000;  // It bounds the load that a large cluster puts on the table.
constexpr uint64_t kIdleSupervisionUs = 10'000'000;
constexpr uint64_t kTakeoverDelayPerJobUs = 20'000;  // So nodes with fewer jobs come first.
constexpr size_t kHolderTokenBytes = 12;

}  // namespace

class Service::Holder {
 public:
    Holder(Site& site, const std::string& id, const Document& lease)
        : site_(site), state_(lease.json), lease_(site.rows, terms_for(id), lease.version) {
        status_.set_kind(id.substr(0, id.find('/')));
        status_.set_name(id.substr(id.find('/') + 1));
        state_["node"] = site.router.world().dispatcher.node_id();
        state_["token"] = to_hex(site.router.world().random(kHolderTokenBytes));
    }

    bool has_ended() const { return lease_.is_lost(); }
    bool is_held() const { return lease_.is_held(); }

    void define(const Document& definition) {
        if (job_ && state_["defined"].asUInt64() == definition.version) return;
        job_.reset();
        state_["defined"] = definition.version;
        if (std::exchange(state_["generation"], definition.json["generation"]) != definition.json["generation"])
            state_["progress"] = Json::objectValue;
        const JobContext context{site_, status_.name(), definition.json, state_["progress"], lease_};
        job_ = status_.kind() == kWebhook ? start_webhook(context) : start_replication(context);
        if (!renewer_) renewer_.emplace(keep_renewing());
    }

    pb::FeedStatus status() {
        pb::FeedStatus status = status_;
        if (job_) job_->describe(&status);
        status.set_error(escape_invalid_utf8(status.error()));
        status.set_notice(escape_invalid_utf8(status.notice()));
        return status;
    }

 private:
    cluster::JobLease::Terms terms_for(const std::string& id) {
        const auto encode = [this](pb::ChangeRows*) {
            state_["status"] = feed_json(status());
            return json_line(state_);
        };
        return {.key = kLeaseRows + id,
                .valid_us = kLeaseHeldUs,
                .encode = encode,
                .adopt = [this](const pb::TableRow& row) { return json_in(row)["token"] == state_["token"]; },
                .durable_part = std::bind_front(&Holder::durable_part, this)};
    }

    std::string durable_part() const {
        Json::Value state = state_;
        state["status"].removeMember("lag_ms");
        for (const char* time : {"synced_us", "renewed_ms"}) state["progress"].removeMember(time);
        return json_line(state);
    }

    Task<> keep_renewing() {
        while (!has_ended()) {
            try {
                co_await lease_.keep_alive();
            } catch (const cluster::Error&) {
                // The job notices through is_held().
            }
            co_await site_.router.sleep(kRenewalUs);
        }
    }

    Site& site_;
    pb::FeedStatus status_;
    Json::Value state_;
    cluster::JobLease lease_;
    std::unique_ptr<Job> job_;
    std::optional<Task<>> renewer_;
};

Service::Service(s3::ObjectStore& store, SiteOptions options)
    : site_(store, std::move(options)),
      watches_(site_),
      supervisor_(run_job(store.router().world().dispatcher, {"s3_feeds", std::bind_front(&Service::pause, this),
                                                              std::bind_front(&Service::supervise, this)})) {}

Service::~Service() = default;

Task<Json::Value> Service::administer(Json::Value request) {
    Json::Value response = co_await carry_out(site_, request);
    if (request["action"] != "list") {
        is_due_ = true;
        changed_.notify_all();
    }
    co_return response;
}

Task<> Service::pause() {
    const uint64_t least_us = leases_.empty() && !is_due_ ? kIdleSupervisionUs : kRenewalUs;
    const Deadline next(site_.router, std::max(least_us, kSupervisionPerNodeUs * site_.router.world().nodes.size()));
    co_await changed_.wait(next);
    changed_.notify_all();  // Forgets a wait that has timed out.
}

Task<std::string> Service::supervise() {
    std::string failure;
    try {
        is_due_ = false;
        co_await take_jobs();
    } catch (const std::exception& error) {
        is_due_ = true;
        if (!leases_.empty()) failure = error.what();
    }
    report();
    co_return failure;
}

Task<> Service::take_jobs() {
    cluster::Router& router = site_.router;
    const uint64_t asked_us = router.now_us();
    // In this order, a lease without a definition is that of a removed job.
    Documents leases = co_await site_.list(kLeaseRows);
    const Documents definitions = co_await site_.list(kDefinitionRows);
    std::erase_if(holders_,
                  [&](const auto& one) { return one.second->has_ended() || !definitions.contains(one.first); });
    std::erase_if(leases_, [&](const auto& one) { return !definitions.contains(one.first); });
    for (const auto& lease : leases) {
        if (!definitions.contains(lease.first)) co_await site_.rows.remove(kLeaseRows + lease.first);
    }
    for (const auto& definition : definitions) {
        const std::string& id = definition.first;
        const Document& lease = leases[id];
        SeenLease& seen = leases_[id];
        seen.watch.note(lease.version, lease.heartbeat, router.now_us());
        seen.status = lease.json["status"];
        const bool is_free = seen.watch.has_expired(asked_us, kLeaseExpiryUs) ||
                             lease.json["node"] == router.world().dispatcher.node_id();
        if (is_free && !holders_.contains(id)) {
            co_await router.sleep(kTakeoverDelayPerJobUs * holders_.size());
            holders_[id] = std::make_unique<Holder>(site_, id, lease);
        }
        if (holders_.contains(id)) holders_.at(id)->define(definition.second);
    }
}

void Service::report() {
    Dispatcher& dispatcher = site_.router.world().dispatcher;
    for (Gauge* gauge : std::exchange(gauges_, {})) gauge->set(0);
    Message message;
    pb::JobHealth& health = *message->mutable_job_health();
    for (const auto& [id, lease] : leases_) {
        if (!holders_.contains(id) || !holders_.at(id)->is_held()) relay_feed_problems(lease.status, &health);
    }
    for (const auto& [id, holder] : holders_) {
        if (!holder->is_held()) continue;
        const pb::FeedStatus& status = *health.add_feeds() = holder->status();
        const auto set = [&](std::string_view metric, std::string_view help, uint64_t value) {
            gauges_.push_back(
                &dispatcher.metrics().gauge(metric, help, {{"kind", status.kind()}, {"name", status.name()}}));
            gauges_.back()->set(static_cast<double>(value));
        };
        set("sandstore_feed_lag_seconds", "Age of the oldest change that has not arrived.",
            status.lag_us() / 1'000'000);
        set("sandstore_feed_backlog", "Changes that have not arrived.", status.backlog());
        set("sandstore_feed_set_aside", "Objects or events that keep failing.", status.set_aside());
        set("sandstore_feed_held_deletes", "Deletes of replicas that wait for a confirmation.", status.held_deletes());
        set("sandstore_feed_gaps", "Losses of changes that are recent or not yet repaired.", status.gaps());
        if (status.has_conflicts())
            set("sandstore_feed_conflicts", "Conflicts of a two-way rule that are not confirmed.", status.conflicts());
    }
    dispatcher.send(pb::ACTOR_STATUS, std::move(message));
}

}  // namespace sandstore::feed
