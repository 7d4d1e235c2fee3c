#include "services/feed/jobs/listener.h"

#include "runtime/hex.h"
#include "services/feed/file_records.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kWatchPatienceUs = 120'000'000;
constexpr uint64_t kListenerBytesMax = 4 << 20;
constexpr size_t kRecordsPerTurn = 32;
constexpr size_t kWatchIdBytes = 8;

uint64_t queued_bytes(const pb::JournalRecord& record) {
    return sizeof(record) + 2 * record.ByteSizeLong();
}

}  // namespace

struct Watch {
    Watch(Site& own, const s3::Bucket& bucket)
        : site(own),
          feed(bucket, "watch/" + to_hex(own.router.world().random(kWatchIdBytes)), kWatchPatienceUs,
               own.options.journal_bytes) {}

    Task<> take(Batch batch) {
        for (Listener* listener : listeners) listener->has_lost_ = listener->has_lost_ || batch.has_gap;
        for (const pb::JournalRecord& record : batch.records)
            co_await expand_tree(site.store, feed, record, std::bind_front(&Watch::pass_on, this));
    }

    // The fastest listener sets the pace, and one that falls too far behind it is dropped.
    Task<> pass_on(const pb::JournalRecord& record) {
        const auto has_room = [](const Listener* one) {
            return !one->has_lost_ && one->memory_.bytes() < kListenerBytesMax / 8;
        };
        while (std::ranges::none_of(listeners, has_room)) co_await taken.wait(Deadline(site.router));
        for (Listener* listener : listeners) {
            if (listener->has_lost_ || !matcher.selects({&listener->filter_, 1}, record)) continue;
            listener->has_lost_ =
                listener->memory_.bytes() > kListenerBytesMax || !listener->memory_.try_grow(queued_bytes(record));
            if (!listener->has_lost_) listener->records_.push_back(record);
            listener->changed_.notify_all();
        }
        if (matcher.ends_turn()) co_await site.router.sleep(0);
    }

    Site& site;
    const Feed feed;
    std::set<Listener*> listeners;
    EventMatcher matcher;
    Mutex starting;
    ConditionVariable taken;
    std::optional<JournalReader> reader;
};

Listener::Listener(Watches& watches, const s3::BucketPointer& bucket, EventFilter filter)
    : watches_(watches),
      bucket_id_(bucket->settings.id()),
      filter_(std::move(filter)),
      watch_(watches.by_bucket_id_[bucket_id_].lock()) {
    if (!watch_) watches.by_bucket_id_[bucket_id_] = watch_ = std::make_shared<Watch>(watches.site_, *bucket);
    watch_->listeners.insert(this);
}

Listener::~Listener() {
    watch_->listeners.erase(this);
    if (!watch_->listeners.empty()) return;
    watches_.by_bucket_id_.erase(bucket_id_);
    watches_.errands_.add(unsubscribe(watches_.site_.router, watch_->feed));
}

Task<> Listener::start() {
    Site& site = watches_.site_;
    const Mutex::Lock turn = co_await watch_->starting.lock(Deadline(site.router));
    if (watch_->reader) co_return;
    co_await subscribe(site.router, watch_->feed);
    watch_->reader.emplace(site.router, watch_->feed,
                           JournalReader::Consumer{std::bind_front(&Watch::take, watch_.get())});
}

Task<std::vector<pb::JournalRecord>> Listener::next(Deadline deadline) {
    watch_->taken.notify_all();
    changed_.notify_all();  // Forgets a wait that has timed out.
    const Deadline until = records_.empty() && !has_lost_ ? deadline : Deadline(deadline.clock(), 0);
    co_await changed_.wait(until);
    if (records_.empty() && has_lost_) cluster::fail(cluster::kOverloaded, "A listener has missed events.");
    std::vector<pb::JournalRecord> records;
    for (; !records_.empty() && records.size() < kRecordsPerTurn; records_.pop_front()) {
        memory_.resize(memory_.bytes() - queued_bytes(records_.front()));
        records.push_back(std::move(records_.front()));
    }
    co_return records;
}

}  // namespace sandstore::feed
