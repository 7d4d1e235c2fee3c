#include "services/feed/journal_reader.h"

#include <deque>

#include "services/feed/file_records.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kReadPauseUs = 20'000;  // Records gather meanwhile.
constexpr uint64_t kAcknowledgePauseUs = 250'000;
constexpr uint64_t kJournalWaitUs = 2'000'000;  // Then another replica is asked, in case this one is cut off.
constexpr uint64_t kJournalRetryMaxUs = 1'000'000;
constexpr uint64_t kGroupsLookupUs = 10'000'000;
constexpr uint64_t kFailureShownAfterUs = 5'000'000;

bool is_same_range(const pb::KeyRange& one, const pb::KeyRange& other) {
    return one.from() == other.from() && one.to() == other.to();
}

}  // namespace

// It accepts only pages of exactly its listed range, and listed ranges do not overlap. So no key has two readers.
class JournalReader::GroupReader {
 public:
    GroupReader(JournalReader& owner, pb::Group listed)
        : group(std::move(listed)), owner_(owner), router_(owner.router_), feed_(owner.feed_) {}

    uint64_t backlog() const { return known_.last() - known_.trimmed(); }
    bool has_gap_ahead() const { return taking_us_ != UINT64_MAX && known_.trimmed() > taking_position_; }
    bool has_taken(const pb::JournalPage& end) const {
        const pb::Subscription& found = end.subscription();
        return is_same_range(end.range(), group.range()) && end.has_subscription() && found.life() == known_.life() &&
               position_ >= found.last() && gaps_ >= found.gaps();
    }
    uint64_t oldest_us() const {
        const auto held = std::ranges::find_if(handed_, [](const Handed& one) { return !one.receipt.expired(); });
        return held == handed_.end() ? taking_us_ : held->time_us;
    }
    std::string failure() const { return router_.now_us() > failed_us_ + kFailureShownAfterUs ? error_ : ""; }

    pb::Group group;

 private:
    struct Handed {
        std::weak_ptr<void> receipt;
        uint64_t time_us = 0;
        pb::ChangeJournal::Acknowledge acknowledgement;
    };

    Task<pb::JournalPage> ask(Message request) {
        const pb::Group asked = group;
        Message reply = co_await router_.ask_group(asked, std::move(request));
        co_return page_in(std::move(reply));
    }

    Task<> keep_reading() {
        co_await router_.sleep(0);
        for (std::optional<Backoff> backoff;;) {
            try {
                co_await read_page();
                error_.clear();
                backoff.reset();
                if (position_ < known_.last()) continue;
                co_await router_.sleep(kReadPauseUs);
                co_await wait_for_news();
                continue;
            } catch (const std::exception& error) {
                if (error_.empty()) failed_us_ = router_.now_us();
                error_ = error.what();
            }
            owner_.moved_.notify_all();
            if (!backoff) backoff.emplace(Deadline(router_), kReadPauseUs, kJournalRetryMaxUs);
            co_await backoff->pause();
        }
    }

    Task<> resubscribe() {
        bool may = true;
        if (owner_.consumer_.may_resubscribe) may = co_await owner_.consumer_.may_resubscribe();
        if (!may) throw std::runtime_error("the subscription has ended");
        pb::ChangeJournal request = feed_.subscribe_request();
        request.mutable_subscribe()->set_gaps(journal::kUnrecordedGap);
        co_await ask(journal_mutation(feed_, request));
    }

    Task<> read_page() {
        pb::JournalPage page = co_await ask(journal_query(feed_, position_, journal::kPageRecords));
        if (!is_same_range(page.range(), group.range())) throw std::runtime_error("a key range is moving");
        const pb::Subscription& found = page.subscription();
        if (!page.has_subscription() || (position_ != 0 && found.life() != known_.life())) {
            position_ = gaps_ = 0;
            handed_.clear();
            if (!page.has_subscription()) co_await resubscribe();
            co_return;
        }
        known_ = found;
        gaps_ = std::max(gaps_, found.acknowledged_gaps());
        if (found.gaps() != gaps_ || page.position() > std::max(position_, found.trimmed())) co_await hand_over(&page);
        position_ = page.position();
        gaps_ = found.gaps();
    }

    Task<> hand_over(pb::JournalPage* page) {
        const pb::Subscription& found = page->subscription();
        const Receipt receipt = std::make_shared<bool>();
        Batch batch;
        batch.receipt = receipt;
        batch.is_rewound = found.rewound();
        // Dropped records that were read before are no loss.
        batch.has_gap =
            found.gaps() - gaps_ >= journal::kUnrecordedGap || (found.gaps() != gaps_ && found.trimmed() > position_);
        std::ranges::move(*page->mutable_records(), std::back_inserter(batch.records));
        taking_us_ = batch.records.empty() ? router_.wall_us() : batch.records[0].time_us();
        taking_position_ = page->position();
        has_handed_.notify_all();
        Handed handed{receipt, taking_us_, {}};
        handed.acknowledgement.set_position(page->position());
        handed.acknowledgement.set_gaps(found.gaps());
        if (feed_.table.empty()) co_await complete_keys(router_, &batch, &handed.acknowledgement);
        co_await owner_.consumer_.take(std::move(batch));
        taking_us_ = UINT64_MAX;
        // Behind a batch that takes long, finished ones must not pile up.
        while (handed_.size() > 2 && handed_.back().receipt.expired()) handed_.pop_back();
        handed_.push_back(std::move(handed));
        has_handed_.notify_all();
    }

    Task<std::string> find_leader() {
        if (feed_.table.empty()) {
            const pb::ClusterStatus own = co_await router_.status(true);
            co_return own.leader_id();
        }
        const cluster::GroupPointer client =
            co_await router_.find(feed_.table, group.range().from(), Deadline(router_, kJournalWaitUs));
        co_return client ? client->leader() : "";
    }

    // The root group never sleeps, so it is simply read again.
    Task<> wait_for_news() {
        std::string node = co_await find_leader();
        for (int replica = 0;; ++replica) {
            Message request = journal_query(feed_, position_, 0);
            pb::ReadJournal::Wait& wait = *request->mutable_query()->mutable_read_journal()->mutable_wait();
            wait.set_gaps(gaps_);
            wait.set_range_end(group.range().to());
            const LocalAddress files{pb::ACTOR_FILES, group.id()};
            const Message reply =
                co_await cluster::ask_once(router_.world(), node, files, std::move(request), kJournalWaitUs);
            const pb::StatusCode code = cluster::status_of(reply).code();
            const bool is_quiet =
                code == pb::STATUS_OK ? !reply->query_result().has_journal() : code == pb::STATUS_DEADLINE_EXCEEDED;
            if (!is_quiet || group.replicas().empty()) co_return;
            replica %= group.replicas_size();
            if (!router_.world().is_down(group.replicas(replica).node())) node = group.replicas(replica).node();
            if (router_.world().is_down(node)) co_return;
        }
    }

    // While the consumer has no room, health must still show the backlog and a gap.
    Task<> look_ahead() {
        try {
            const pb::JournalPage page = co_await ask(journal_query(feed_, 0, 0));
            if (page.subscription().last() < known_.last()) co_return;
            known_.set_last(page.subscription().last());
            known_.set_trimmed(page.subscription().trimmed());
        } catch (const cluster::Error&) {
            // The next page reports it.
        }
    }

    Task<> keep_acknowledging() {
        while (true) {
            if (handed_.empty() && taking_us_ == UINT64_MAX) co_await has_handed_.wait(Deadline(router_));
            co_await router_.sleep(kAcknowledgePauseUs);
            if (taking_us_ != UINT64_MAX) co_await look_ahead();
            if (handed_.empty() || !handed_[0].receipt.expired()) continue;
            for (; handed_.size() > 1 && handed_[1].receipt.expired(); handed_.pop_front()) {
                if (handed_[1].acknowledgement.names().empty())
                    handed_[1].acknowledgement.mutable_names()->Swap(handed_[0].acknowledgement.mutable_names());
            }
            pb::ChangeJournal request;
            *request.mutable_acknowledge() = handed_[0].acknowledgement;
            try {
                co_await ask(journal_mutation(feed_, request));
            } catch (const cluster::Error&) {
                continue;
            }
            const uint64_t position = request.acknowledge().position();
            known_.set_trimmed(std::clamp(position, known_.trimmed(), known_.last()));
            if (!handed_.empty() && handed_[0].acknowledgement.position() == position) handed_.pop_front();
        }
    }

    JournalReader& owner_;
    cluster::Router& router_;
    const Feed& feed_;
    pb::Subscription known_;
    uint64_t position_ = 0;            // The consumer has the records up to here,
    uint64_t gaps_ = 0;                // and knows of these gaps.
    uint64_t taking_us_ = UINT64_MAX;  // Of the batch that the consumer is taking.
    uint64_t taking_position_ = 0;
    std::deque<Handed> handed_;
    ConditionVariable has_handed_;
    std::string error_;
    uint64_t failed_us_ = 0;
    Task<> acknowledger_ = keep_acknowledging();
    Task<> reader_ = keep_reading();
};

JournalReader::JournalReader(cluster::Router& router, Feed feed, Consumer consumer)
    : router_(router), feed_(std::move(feed)), consumer_(std::move(consumer)), follower_(follow_groups()) {}

JournalReader::~JournalReader() = default;

Task<> JournalReader::follow_groups() {
    if (feed_.table.empty()) co_return use_groups(std::vector<pb::Group>(1));
    while (true) {
        try {
            const std::vector<pb::Group> groups = co_await router_.groups(feed_.table);
            use_groups(groups);
            lookup_error_.clear();
        } catch (const cluster::Error& error) {
            lookup_error_ = error.what();
        }
        const Deadline next(router_, lookup_error_.empty() ? kGroupsLookupUs : kJournalRetryMaxUs);
        co_await moved_.wait(next);
        moved_.notify_all();  // Forgets a wait that has timed out.
    }
}

void JournalReader::use_groups(const std::vector<pb::Group>& groups) {
    std::map<uint32_t, std::unique_ptr<GroupReader>> before = std::exchange(groups_, {});
    for (const pb::Group& group : groups) {
        if (group.gone_at_us() != 0) continue;
        std::unique_ptr<GroupReader>& reader = groups_[group.id()] = std::move(before[group.id()]);
        if (!reader || !is_same_range(reader->group.range(), group.range()))
            reader = std::make_unique<GroupReader>(*this, group);
        reader->group = group;
    }
}

bool JournalReader::has_taken(const pb::JournalPage& end) const {
    return std::ranges::any_of(groups_, [&end](const auto& group) { return group.second->has_taken(end); });
}

uint64_t JournalReader::backlog() const {
    uint64_t records = 0;
    for (const auto& [id, reader] : groups_) records += reader->backlog();
    return records;
}

bool JournalReader::has_gap_ahead() const {
    return std::ranges::any_of(groups_, [](const auto& group) { return group.second->has_gap_ahead(); });
}

uint64_t JournalReader::lag_us() const {
    const uint64_t now_us = router_.wall_us();
    uint64_t oldest_us = now_us;
    for (const auto& [id, reader] : groups_) oldest_us = std::min(oldest_us, reader->oldest_us());
    return now_us - oldest_us;
}

std::string JournalReader::failure() const {
    std::string why = lookup_error_;
    for (const auto& [id, reader] : groups_) {
        if (why.empty()) why = reader->failure();
    }
    return why.empty() ? "" : "cannot read the journal: " + why;
}

}  // namespace sandstore::feed
