// Runs a Replicator while that is safe: the source is the one that the rule was made for, has lost nothing, and gets no
// replicas back from the target. Otherwise the rule stops, and the target stays as it is.
#include "runtime/text.h"
#include "services/feed/jobs/pair_link.h"
#include "services/feed/jobs/pairing.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/replicator.h"
#include "services/feed/jobs/target_versioning.h"

namespace sandstore::feed {
namespace {

class ReplicationJob final : public Job {
 public:
    explicit ReplicationJob(const JobContext& context)
        : context_(context),
          site_(context.site),
          rule_(read_state<ReplicationRule>(context.definition)),
          progress_(read_state<RuleProgress>(context.progress)) {}
    ~ReplicationJob() override { write_state(progress_, &context_.progress); }

    void describe(pb::FeedStatus* status) override {
        status->set_error(!stop_reason_.empty()    ? stop_reason_
                          : !source_error_.empty() ? source_error_
                                                   : target_error_);
        status->set_notice(notice_);
        if (link_) link_->describe(status);
        replicator_ ? replicator_->describe(status) : describe_idle(status);
        status->set_pending_deletes(progress_.deletes.pending);
        status->set_held_deletes(progress_.deletes.is_held ? progress_.deletes.pending : 0);
        write_state(progress_, &context_.progress);
    }

 private:
    static constexpr uint64_t kCheckEveryUs = 1'000'000;
    static constexpr uint64_t kProbeEveryUs = 30'000'000;

    void describe_idle(pb::FeedStatus* status) const {
        const uint64_t now_us = site_.router.wall_us();
        status->set_lag_us(now_us - std::min(now_us, progress_.synced_us.value_or(rule_.since_us)));
        status->set_state(rule_.is_paused           ? "paused"
                          : !stop_reason_.empty()   ? "stopped"
                          : status->error().empty() ? "starting"
                                                    : "failing");
    }

    void forget_deletes() {
        progress_.deletes = {.clock_us = progress_.deletes.clock_us, .confirmed_us = progress_.deletes.confirmed_us};
        progress_.found.extra_directories = {kAnyDirectory};
        if (progress_.scan) progress_.scan->prunes = false;
        if (progress_.next_scan) progress_.next_scan->prunes = false;
    }

    Task<> stop() {
        replicator_.reset();
        forget_deletes();
        progress_.places = "";  // A stopped rule leads nowhere, so a rule in the other direction can run.
        co_await site_.remove_all(delete_rows_of(context_.name));
        if (link_) co_await draw_site_if_recovered(site_, rule_);
    }

    Task<> run(RemoteBucket& target) {
        if (replicator_ && replicator_->relies_on_versions() != target.keeps_versions()) {
            replicator_.reset();
            co_return;  // The next round verifies the source, and starts the rule on the other path.
        }
        if (!replicator_ && target_error_.empty()) {
            co_await site_.remove_all(delete_rows_of(context_.name), delete_rows_of(context_.name, rule_));
            const bool is_in_doubt = co_await may_be_rolled_back(site_, progress_);
            if (link_ && is_in_doubt) link_->note_restart();
            replicator_.emplace(context_, rule_, progress_, target, is_in_doubt);
        }
        if (link_ && replicator_ && link_->take_has_peer_restarted()) replicator_->request_scan();
        const Document requests = co_await site_.get(request_row_of(context_.name, rule_));
        if (replicator_) replicator_->follow(read_state<RuleRequests>(requests.json));
        if (link_) link_->follow(read_state<RuleRequests>(requests.json));
        // The rule may be older than the feature level.
        if (rule_.deletes && !is_guarded_) is_guarded_ = co_await guard_source(site_, rule_, context_.name);
    }

    Task<> keep_running() {
        progress_.finished_request = progress_.finished_request.value_or(0);
        if (progress_.deletes_since_us != rule_.deletes_since_us) forget_deletes();
        while (!rule_.is_paused) {
            co_await context_.lease.wait_until_held();
            try {
                stop_reason_ = co_await why_source_is_unsafe();
                if (stop_reason_.empty() && !target_)
                    target_.emplace(site_, rule_, latest_known_target(rule_, progress_));
                if (stop_reason_.empty()) co_await check_target();
                const Task<> next = stop_reason_.empty() ? run(target_.value()) : stop();
                co_await next;
                source_error_.clear();
            } catch (const std::exception& error) {
                source_error_ = error.what();
            }
            co_await site_.router.sleep(kCheckEveryUs);
        }
    }

    Task<std::string> why_source_is_unsafe() {
        const bool exists = co_await source_exists(site_, rule_);
        if (!exists) co_return "its source was deleted, moved or recreated";
        is_rewound_ =
            is_rewound_ || rule_.cluster != site_.cluster() || (replicator_ && replicator_->has_lost_source());
        if (!is_rewound_ && !replicator_ && target_error_.empty()) {
            const FeedSummary summary = co_await verify(site_.router, replication_feed(site_, rule_));
            is_rewound_ = !summary.is_intact;
        }
        co_return is_rewound_ ? "its source was restored or recovered, and may be older than the target" : "";
    }

    Task<> check_versioning() {
        TargetVersioning versioning;
        try {
            versioning = co_await read_versioning(*target_, rule_.target_prefix);
        } catch (const RemoteRefusal& refusal) {
            // A service that fails only this request must not stop the rule. Its writes still show a suspension.
            if (replicator_) co_return;
            versioning.obstacle = str_cat("the target's versioning cannot be read (", refusal.what(), ")");
        }
        target_->note_versioning(versioning.keeps_versions());
        if (versioning.keeps_versions() && !target_->keeps_versions())
            versioning.obstacle = "the target creates no versions, although its versioning is enabled";
        notice_ = versioning.notice(context_.name, rule_.kept_days == 0 ? kDefaultKeptDays : rule_.kept_days);
        if (!target_->is_lineage_denied()) co_return;
        str_append(&notice_, notice_.empty() ? "" : ". Also, ", "the target's key lacks s3:ReplicateObject, so the ",
                   "target does not record which objects are replicas, and switching back may set keys aside");
    }

    // The full probe also asks for the status of the other cluster, so most checks do without it.
    Task<> check_peer(PairLink& link) {
        const bool is_failing = !replicator_ || !target_error_.empty() || target_->wants_probe();
        const uint64_t now_us = site_.router.now_us();
        if (!is_failing && now_us < checked_peer_us_ + link.pause_us()) co_return;
        try {
            if (is_failing || now_us >= probed_us_ + kProbeEveryUs) {
                co_await target_->probe();
                probed_us_ = now_us;
                progress_.known_target = target_->known();
            }
            const std::string places = co_await link.check(*target_);
            checked_peer_us_ = now_us;
            target_error_ = link.obstacle();
            if (!target_error_.empty()) replicator_.reset();
            if (closes_loop(rule_, places)) stop_reason_ = kLoopRefusal;
            progress_.places = places;
        } catch (const std::exception& error) {
            target_error_ = error.what();
        }
    }

    Task<> check_target() {
        if (link_) co_return co_await check_peer(*link_);
        const bool is_due = target_->wants_probe() || site_.router.now_us() >= probed_us_ + kProbeEveryUs;
        if (replicator_ && target_error_.empty() && !is_due) co_return;
        try {
            const std::string places = co_await target_->probe();
            co_await check_versioning();
            probed_us_ = site_.router.now_us();
            target_error_.clear();
            if (closes_loop(rule_, places)) stop_reason_ = kLoopRefusal;
            progress_.places = places;
            if (target_->known().learned_us != 0) progress_.known_target = target_->known();
        } catch (const std::exception& error) {
            target_error_ = error.what();
        }
    }

    const JobContext context_;
    Site& site_;
    const ReplicationRule rule_;
    RuleProgress progress_;
    std::string stop_reason_;
    std::string source_error_;
    std::string target_error_;
    std::string notice_ = rule_.notice;
    bool is_rewound_ = false;
    bool is_guarded_ = false;
    uint64_t probed_us_ = 0;
    uint64_t checked_peer_us_ = 0;
    std::unique_ptr<PairLink> link_ =
        rule_.is_two_way ? std::make_unique<PairLink>(context_, rule_, progress_) : nullptr;
    std::optional<RemoteBucket> target_;
    std::optional<Replicator> replicator_;
    Task<> runner_ = keep_running();
};

}  // namespace

std::unique_ptr<Job> start_replication(const JobContext& context) {
    return std::make_unique<ReplicationJob>(context);
}

}  // namespace sandstore::feed
