#include "services/feed/journal_client.h"

#include <deque>

namespace sandstore::feed {
namespace {

Task<FeedSummary> ask_every_group(cluster::Router& router, Feed feed, Message request,
                                  std::optional<std::string> only_row = std::nullopt) {
    FeedSummary summary;
    std::string row = only_row.value_or("");
    do {
        const pb::JournalPage page = co_await ask_journal(router, feed, row, request.clone());
        const pb::Subscription& found = page.subscription();
        summary.is_intact = summary.is_intact && page.has_subscription() && !found.rewound();
        summary.backlog += found.last() - found.trimmed() + (found.gaps() != found.acknowledged_gaps() ? 1 : 0);
        summary.open_files += page.open_files();
        summary.clock_us = page.clock_us();
        summary.open_since_us =
            page.open_files() == 0 ? page.clock_us() : std::min(page.clock_us(), page.open_since_us());
        row = page.range().to();
    } while (!row.empty() && !only_row);
    co_return summary;
}

}  // namespace

Feed::Feed(const s3::Bucket& source, std::string name, uint64_t patience_us, uint64_t bytes_max)
    : table(source.is_directory() ? "" : source.table()) {
    if (source.is_directory()) {
        *terms.mutable_directory() = source.settings.directory();
        terms.mutable_directory()->clear_path();
    }
    terms.set_name(std::move(name));
    terms.set_patience_us(patience_us);
    terms.set_bytes_max(bytes_max);
}

pb::ChangeJournal Feed::subscribe_request() const {
    pb::ChangeJournal request;
    *request.mutable_subscribe() = terms;
    return request;
}

s3::BucketPointer bucket_for(const pb::BucketDirectory& directory) {
    auto bucket = std::make_shared<s3::Bucket>();
    *bucket->settings.mutable_directory() = directory;
    return bucket;
}

Message journal_query(const Feed& feed, uint64_t after, uint32_t limit) {
    Message request;
    pb::ReadJournal& read = *request->mutable_query()->mutable_read_journal();
    read.set_name(feed.terms.name());
    read.set_after(after);
    read.set_limit(limit);
    return request;
}

Message journal_mutation(const Feed& feed, pb::ChangeJournal change) {
    Message request;
    change.set_name(feed.terms.name());
    *request->mutable_mutation()->mutable_change_journal() = std::move(change);
    return request;
}

pb::JournalPage page_in(Message reply) {
    if (cluster::status_of(reply).code() == pb::STATUS_ENXIO)
        cluster::fail({409, "BucketDirectoryMissing"}, "the directory was removed");
    cluster::demand(cluster::status_of(reply));
    return std::move(reply->has_query_result() ? *reply->mutable_query_result()->mutable_journal()
                                               : *reply->mutable_mutation_result()->mutable_journal());
}

// These requests name no row, so a group does not refuse one that an outdated route has sent to it.
Task<pb::JournalPage> ask_journal(cluster::Router& router, const Feed& feed, std::string row, Message request) {
    constexpr uint64_t kFirstPauseUs = 1'000, kLongestPauseUs = 200'000;
    for (Backoff backoff(Deadline(router, router.world().timeout_us), kFirstPauseUs, kLongestPauseUs);;) {
        const Task<Message> asking = feed.table.empty()
                                         ? router.ask_group(pb::Group::default_instance(), request.clone())
                                         : s3::ask_bucket(router, feed.table, row, request.clone());
        Message reply = co_await asking;
        pb::JournalPage page = page_in(std::move(reply));
        if (page.range().to().empty() || row < page.range().to()) co_return page;
        router.expire_routes(feed.table);
        const bool has_time = co_await backoff.pause();
        if (!has_time) cluster::fail(cluster::kUnavailable, "a key range is being split");
    }
}

Task<FeedSummary> subscribe(cluster::Router& router, Feed feed) {
    Message request = journal_mutation(feed, feed.subscribe_request());
    return ask_every_group(router, std::move(feed), std::move(request));
}

Task<> unsubscribe(cluster::Router& router, Feed feed) {
    pb::ChangeJournal change;
    change.set_unsubscribe(true);
    try {
        co_await ask_every_group(router, feed, journal_mutation(feed, change));
    } catch (const cluster::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
}

Task<FeedSummary> summarize(cluster::Router& router, Feed feed) {
    Message request = journal_query(feed, 0, 0);
    request->mutable_query()->mutable_read_journal()->set_with_open_files(feed.table.empty());
    return ask_every_group(router, std::move(feed), std::move(request));
}

Task<bool> await_acknowledged(cluster::Router& router, Feed feed) {
    constexpr uint64_t kFirstPauseUs = 100'000, kLongestPauseUs = 1'000'000;
    std::deque<pb::JournalPage> ends;  // Of the ranges, in their order.
    const auto next_row = [&ends] { return ends.empty() ? "" : ends.back().range().to(); };
    const auto has_reached = [](const pb::Subscription& now, const pb::Subscription& end) {
        return now.trimmed() >= end.last() && now.acknowledged_gaps() == now.gaps();
    };
    bool was_empty = true;
    Backoff backoff(Deadline(router), kFirstPauseUs, kLongestPauseUs);
    for (bool is_listed = false; !is_listed || !ends.empty();) {
        const std::string row = is_listed ? ends.front().range().from() : next_row();
        pb::JournalPage page = co_await ask_journal(router, feed, row, journal_query(feed, 0, 0));
        if (!page.has_subscription() || page.subscription().rewound())
            cluster::fail(cluster::kUnavailable, "the source was restored or recovered");
        if (!is_listed) {
            was_empty = was_empty && has_reached(page.subscription(), page.subscription());
            ends.push_back(std::move(page));
            is_listed = next_row().empty();
            if (is_listed && was_empty) break;
        } else if (page.range().SerializeAsString() != ends.front().range().SerializeAsString()) {
            ends.clear();  // A split or a merge has moved records.
            is_listed = false;
        } else if (has_reached(page.subscription(), ends.front().subscription())) {
            ends.pop_front();
        } else {
            co_await backoff.pause();
        }
    }
    co_return was_empty;
}

Task<FeedSummary> verify(cluster::Router& router, Feed feed, std::optional<std::string> row) {
    Message request = journal_mutation(feed, {});
    return ask_every_group(router, std::move(feed), std::move(request), std::move(row));
}

}  // namespace sandstore::feed
