// Delivers the events of all buckets that name one target: at least once, and for each key in order. The events of a
// key that the target keeps refusing move from the journal to rows of their own, so that the journal can be trimmed.
#include "net/curl/response_policy.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/file_records.h"
#include "services/feed/jobs/job.h"
#include "services/feed/jobs/waiting_events.h"
#include "services/feed/jobs/webhook_target.h"

namespace sandstore::feed {
namespace {

struct WebhookProgress {
    explicit WebhookProgress(const Json::Value& stored)
        : gaps(stored["gaps"].asUInt64()), gap_us(stored["gap_us"].asUInt64()) {}
    void write_to(Json::Value* stored) const {
        (*stored)["gaps"] = gaps;
        (*stored)["gap_us"] = gap_us;
    }

    uint64_t gaps;    // Since the last `clear`.
    uint64_t gap_us;  // The wall clock at the latest one.
};

class WebhookJob final : public Job {
 public:
    explicit WebhookJob(const JobContext& context)
        : context_(context),
          site_(context.site),
          target_(WebhookTarget::parse(context.definition)),
          progress_(context.progress) {}

    void describe(pb::FeedStatus* status) override {
        progress_.write_to(&context_.progress);
        std::string error = error_.empty() ? deliveries_.failure() : error_;
        for (const auto& [row, reader] : sources_) {
            status->set_lag_us(std::max(status->lag_us(), reader->lag_us()));
            status->set_backlog(status->backlog() + reader->backlog());
            if (reader->has_gap_ahead()) status->set_gaps(1);
            if (error.empty()) error = reader->failure();
        }
        status->set_state(is_stopped_ ? "stopped" : error.empty() ? "following" : "failing");
        status->set_error(error);
        status->set_set_aside(stored_);
        if (site_.router.wall_us() < progress_.gap_us + kGapShownUs) status->set_gaps(progress_.gaps);
    }

 private:
    static constexpr size_t kDeliveriesAtOnce = 16;
    static constexpr size_t kHeldEventsMax = 2000;  // In memory, beside the stored ones.
    static constexpr size_t kStoredEventsMax = 900;
    static constexpr uint64_t kDeliveryTimeoutMs = 30'000;
    static constexpr uint64_t kSourcesCheckUs = 500'000;
    static constexpr uint64_t kGapShownUs = 86'400'000'000;

    struct Event {
        std::string body;
        Receipt receipt;
        std::string row;  // Not empty: it is or may be stored there.
    };

    std::string aside_rows() const { return str_cat(kAsideRows, context_.name, "/"); }

    Task<> keep_running() {
        co_await context_.lease.wait_until_held();
        for (bool has_begun = false;;) {
            try {
                co_await count_stored_gaps();
                if (!has_begun) co_await begin();
                has_begun = true;
                co_await find_sources();
                error_.clear();
            } catch (const std::exception& error) {
                error_ = error.what();
            }
            co_await site_.router.sleep(kSourcesCheckUs);
        }
    }

    // A restored copy of a cluster must not call the webhooks of the original.
    Task<> begin() {
        is_stopped_ = true;
        if (target_.cluster != site_.cluster())
            throw std::runtime_error("the cluster was restored or recovered; set the webhook again to continue");
        const std::string token = site_.secret_of(context_.definition);
        is_stopped_ = false;
        if (!token.empty())
            headers_.emplace("authorization", token.find(' ') == std::string::npos ? "Bearer " + token : token);
        headers_["content-type"] = "application/json";
        const std::vector<pb::TableRow> rows =
            co_await site_.rows.list(aside_rows(), behind_prefix(aside_rows()), false);
        for (const pb::TableRow& row : rows) {
            enqueue(json_in(row)["Key"].asString(), {row.value(), nullptr, row.key()});
            last_row_ = from_big_endian(from_hex(row.key().substr(aside_rows().size())).value_or(""));
        }
        stored_ = rows.size();
        // An earlier job may still remove a row that it has delivered, so its numbers are not used again.
        last_row_ = std::max(last_row_, site_.router.wall_us());
    }

    // Reads the configurations that have changed, and one more in rotation to find those of deleted buckets.
    Task<> find_sources() {
        const auto rows = co_await site_.rows.list(kNotificationRows, behind_prefix(kNotificationRows), true);
        std::map<std::string, uint64_t> versions;
        ++checks_;
        for (const pb::TableRow& row : rows) {
            if (versions_[row.key()] != row.version() || &row == &rows[checks_ % rows.size()])
                co_await check_source(row.key());
            versions[row.key()] = row.version();
        }
        versions_ = std::move(versions);
        std::erase_if(sources_, [this](const auto& source) { return !versions_.contains(source.first); });
    }

    Task<> check_source(std::string row) {
        const std::string bucket_id = row.substr(row.find('/') + 1);
        const NotificationRules rules = co_await read_notifications(site_, bucket_id);
        const std::set<std::string> targets = rules.targets();
        if (!targets.contains(context_.name)) {
            sources_.erase(row);
            co_return;
        }
        const s3::BucketPointer bucket = co_await site_.find_bucket(rules.bucket, bucket_id);
        if (!bucket) {
            // A directory outlives its bucket.
            s3::Bucket deleted;
            deleted.settings.set_id(bucket_id);
            deleted.settings.mutable_directory();
            co_await site_.rows.remove(row);
            for (const std::string& target : targets)
                co_await unsubscribe(site_.router, webhook_feed(site_, deleted, target));
        } else if (!sources_.contains(row)) {
            JournalReader::Consumer consumer{std::bind_front(&WebhookJob::take, this, bucket),
                                             std::bind_front(&WebhookJob::is_named_in, this, bucket_id)};
            sources_[row] = std::make_unique<JournalReader>(site_.router, webhook_feed(site_, *bucket, context_.name),
                                                            std::move(consumer));
        }
    }

    Task<bool> is_named_in(std::string bucket_id) {
        const NotificationRules rules = co_await read_notifications(site_, std::move(bucket_id));
        co_return rules.targets().contains(context_.name);
    }

    Task<> take(s3::BucketPointer bucket, Batch batch) {
        if (batch.has_gap) co_await note_gap(bucket->settings.name());
        // They are read after the records, so no new rule is missing. For removed ones, see waiting_events.h.
        const NotificationRules rules = co_await read_notifications(site_, bucket->settings.id());
        const std::vector<EventFilter> filters = rules.of_target(context_.name);
        const auto visit = [&](const pb::JournalRecord& record) -> Task<> {
            if (matcher_.ends_turn()) co_await site_.router.sleep(0);
            if (!matcher_.selects(filters, record)) co_return;
            while (held_ >= kHeldEventsMax + stored_) co_await deliveries_.wait_for_attempt(Deadline(site_.router));
            Json::Value body;
            body["Key"] = str_cat(bucket->settings.name(), "/", record.key());
            body["EventName"] =
                body["Records"].append(event_json(record, bucket->settings, site_.options.region))["eventName"];
            // The removal of a directory concerns every key below it, so it keeps its order among their events.
            const bool is_whole_tree =
                bucket->is_directory() && record.kind() == pb::JournalRecord::REMOVED && record.key().ends_with('/');
            if (is_whole_tree) co_await drain(body["Key"].asString());
            enqueue(body["Key"].asString(), {json_line(body), batch.receipt, ""});
            if (is_whole_tree) co_await drain(body["Key"].asString());
            if (held_ % kDeliveriesAtOnce == 0) co_await site_.router.sleep(0);
        };
        const Feed feed = webhook_feed(site_, *bucket, context_.name);
        for (const pb::JournalRecord& record : batch.records) co_await expand_tree(site_.store, feed, record, visit);
    }

    // Waits until the keys with this prefix are delivered or set aside.
    Task<> drain(std::string prefix) {
        const auto waits = [this](const auto& entry) { return !deliveries_.is_set_aside(entry.first); };
        while (std::any_of(events_.lower_bound(prefix), events_.lower_bound(behind_prefix(prefix)), waits))
            co_await deliveries_.wait_for_attempt(Deadline(site_.router));
    }

    Task<> count_stored_gaps() {
        const std::string prefix = gap_rows_of(context_.name);
        const Documents gaps = co_await site_.list(prefix);
        for (const auto& gap : gaps) {
            co_await note_gap(gap.first);
            const Document removal{Json::Value(), gap.second.version};
            co_await site_.put(prefix + gap.first, removal);
        }
    }

    Task<> note_gap(const std::string& bucket) {
        site_.router.world().dispatcher.logger().write(LogLevel::kWarning, site_.router.wall_us(), "s3",
                                                       "Events were lost before they reached a webhook",
                                                       {{"webhook", context_.name}, {"bucket", bucket}});
        ++progress_.gaps;
        progress_.gap_us = site_.router.wall_us();
        return context_.save();
    }

    void enqueue(const std::string& key, Event event) {
        events_[key].push_back(std::move(event));
        ++held_;
        deliveries_.add(key);
    }

    Task<> deliver(std::string key) {
        if (!events_.contains(key)) co_return;
        std::list<Event>& events = events_.at(key);
        co_await context_.lease.wait_until_held();
        OutsideCall call{{.method = "POST", .url = target_.url, .headers = headers_, .timeout_ms = kDeliveryTimeoutMs},
                         events.front().body,
                         target_.ca};
        const ServiceResponse response = co_await site_.send(std::move(call));
        if (const ResponseClass found = classify_response(response, site_.router.wall_us());
            found.kind != ResponseClass::kSuccess) {
            const std::string why =
                str_cat(response.code == 0 ? "the webhook is not responding: " : "the webhook responds with ",
                        describe_failure(response));
            // A wrong token or URL concerns every event.
            if (found.is_outage() || found.kind == ResponseClass::kRedirect || response.code == 401) throw Outage(why);
            if (deliveries_.is_set_aside(key)) co_await store(&events);
            throw std::runtime_error(why);
        }
        if (!events.front().row.empty()) {
            SANDSTORE_CHECK(stored_ > 0 && events.front().row.starts_with(aside_rows()), "row ", events.front().row);
            co_await site_.rows.remove(events.front().row);
            --stored_;
        }
        events.pop_front();
        --held_;
        events.empty() ? static_cast<void>(events_.erase(key)) : deliveries_.add(key);
    }

    Task<> store(std::list<Event>* events) {
        for (Event& event : *events) {
            if (!event.receipt) continue;
            if (event.row.empty()) {
                if (stored_ >= kStoredEventsMax) co_return;
                event.row = aside_rows() + to_hex(big_endian(++last_row_));
                ++stored_;
            }
            // The token keeps an earlier holder from overwriting the rows of a later one.
            pb::ChangeRows request;
            cluster::add_condition(&request, str_cat(kLeaseRows, kWebhook, "/", context_.name), context_.lease.token());
            cluster::add_put(&request, event.row, event.body);
            const pb::RowsChanged changed = co_await site_.rows.change(std::move(request));
            if (changed.refused()) co_return;
            event.receipt.reset();
        }
    }

    const JobContext context_;
    Site& site_;
    const WebhookTarget target_;
    WebhookProgress progress_;
    EventMatcher matcher_;
    ServiceHeaders headers_;
    std::map<std::string, std::list<Event>> events_;  // By BUCKET/KEY.
    size_t held_ = 0;
    size_t stored_ = 0;
    uint64_t last_row_ = 0;
    ItemQueue deliveries_{site_.router, {.slots = kDeliveriesAtOnce}, std::bind_front(&WebhookJob::deliver, this)};
    std::map<std::string, uint64_t> versions_;  // Of the configurations, by row, as is the next.
    std::map<std::string, std::unique_ptr<JournalReader>> sources_;
    uint64_t checks_ = 0;
    bool is_stopped_ = false;
    std::string error_;
    Task<> runner_ = keep_running();
};

}  // namespace

std::unique_ptr<Job> start_webhook(const JobContext& context) {
    return std::make_unique<WebhookJob>(context);
}

}  // namespace sandstore::feed
