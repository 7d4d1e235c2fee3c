#include "services/feed/jobs/waiting_events.h"

#include "runtime/text.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kFlushUs = 10'000'000;  // Longer than the takeover of a job, and shorter than clients wait.
constexpr uint64_t kFlushPollUs = 100'000;
constexpr size_t kFlushPagesMax = 64;  // Beyond each range's first. Later records are all waited for.

// For one webhook.
class EventFlush {
 public:
    EventFlush(Site& site, s3::BucketPointer bucket, const std::string& target, const NotificationRules& before,
               const NotificationRules& after)
        : site_(site),
          bucket_(std::move(bucket)),
          target_(target),
          feed_(webhook_feed(site, *bucket_, target)),
          ending_(before.of_target(target)),
          staying_(after.of_target(target)) {
        std::erase_if(ending_, [this](const EventFilter& one) { return std::ranges::count(staying_, one) != 0; });
    }

    Task<> run(bool* is_complete) {
        if (ending_.empty()) co_return;
        for (const Deadline deadline(site_.router, kFlushUs); !deadline.has_passed();) {
            try {
                const bool waits = co_await has_waiting_events();
                if (!waits) co_return;
            } catch (const cluster::Error&) {
                // A journal that cannot be read may have some.
            }
            co_await site_.router.sleep(kFlushPollUs);
        }
        *is_complete = false;
        co_await store_gap(site_, target_, bucket_->settings.name());
    }

 private:
    // A missing subscription and an unacknowledged gap count too: the job has yet to report them.
    Task<bool> has_waiting_events() {
        bool waits = false;
        std::string row;
        do {
            const pb::JournalPage page = co_await ask_journal(site_.router, feed_, row, journal_query(feed_, 0, 0));
            const pb::Subscription& found = page.subscription();
            const std::pair range(page.range().from(), page.range().to());
            if (page.has_subscription() && !awaited_.contains(range)) {
                const uint64_t position = co_await find_last_affected(page);
                awaited_[range] = position;
            }
            waits = waits || !page.has_subscription() || found.gaps() != found.acknowledged_gaps() ||
                    found.trimmed() < awaited_.at(range);
            row = range.second;
        } while (!row.empty());
        co_return waits;
    }

    // Returns a position that no affected record of this range exceeds.
    Task<uint64_t> find_last_affected(const pb::JournalPage& head) {
        const uint64_t first = head.subscription().trimmed(), last = head.subscription().last();
        uint64_t affected = 0;
        for (uint64_t position = first; position < last;) {
            if (position != first && ++pages_ > kFlushPagesMax) co_return last;
            const pb::JournalPage page = co_await ask_journal(site_.router, feed_, head.range().from(),
                                                              journal_query(feed_, position, journal::kPageRecords));
            if (page.range().from() != head.range().from() || page.range().to() != head.range().to() ||
                page.position() <= position || page.subscription().gaps() != head.subscription().gaps())
                co_return last;
            for (const pb::JournalRecord& record : page.records()) {
                if (record.has_tree() || !record.unknown_names().empty() ||
                    (matcher_.selects(ending_, record) && !matcher_.selects(staying_, record)))
                    affected = record.position();
                if (matcher_.ends_turn()) co_await site_.router.sleep(0);
            }
            position = page.position();
        }
        co_return affected;
    }

    Site& site_;
    const s3::BucketPointer bucket_;
    const std::string target_;
    const Feed feed_;
    std::vector<EventFilter> ending_;
    const std::vector<EventFilter> staying_;
    EventMatcher matcher_;
    // By key range, because a split or a merge gives records other positions.
    std::map<std::pair<std::string, std::string>, uint64_t> awaited_;
    size_t pages_ = 0;
};

}  // namespace

std::string gap_rows_of(const std::string& target) {
    return str_cat("gap/", target, "/");
}

Task<> store_gap(Site& site, std::string target, std::string bucket) {
    pb::ChangeRows request;
    cluster::add_put(&request, gap_rows_of(target) + bucket, "{}");
    co_await site.rows.change(std::move(request));
}

Task<bool> flush_events(Site& site, s3::BucketPointer bucket, NotificationRules before, NotificationRules after) {
    bool is_complete = true;
    std::list<EventFlush> flushes;
    std::vector<Task<>> running;
    for (const std::string& target : before.targets())
        running.push_back(flushes.emplace_back(site, bucket, target, before, after).run(&is_complete));
    co_await when_all(std::move(running));
    co_return is_complete;
}

}  // namespace sandstore::feed
