#include "services/objects/blob_registration.h"

#include <algorithm>
#include <set>

#include "actors/objects/stored_blob.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kBlockPollUs = 1'000'000;
constexpr int kPollsUntilAbandoned = 5;
constexpr size_t kBucketsInParallel = 16;

Task<> close_or_warn(Router& router, std::vector<pb::BlobBlock> blocks) {
    try {
        co_await fence_and_close(router, blocks);
    } catch (const Error& error) {
        router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "s3",
                                                 "Cannot register the content of new objects; retrying",
                                                 {{"table", blocks.front().table()}, {"error", error.what()}});
    }
}

// A forced recovery can lose a block and keep its objects. The sweeper would find them too, but later.
Task<> register_in_all_buckets(Router& router) {
    std::set<std::string> tables;
    const std::vector<pb::Group> groups = co_await router.groups("");
    for (const pb::Group& group : groups) {
        if (is_bucket_table(group.name())) tables.insert(group.name());
    }
    while (!tables.empty()) {
        for (auto table = tables.begin(); table != tables.end();) {
            bool is_done = true;
            try {
                co_await register_all_blobs(router, *table);
            } catch (const Error& error) {
                is_done = error.code == kNoSuchBucket;
            }
            table = is_done ? tables.erase(table) : std::next(table);
        }
        co_await router.sleep(kBlockPollUs);
    }
}

}  // namespace

Task<pb::MutationResult> change_blobs(Router& router, std::string table, pb::ChangeBlobs request) {
    request.set_table(std::move(table));
    Message message;
    *message->mutable_mutation()->mutable_change_blobs() = std::move(request);
    Message reply = co_await router.ask_root(std::move(message));
    co_return std::move(*reply->mutable_mutation_result());
}

Task<> forget_rows(Router& router, std::string table, std::vector<std::string> rows) {
    std::ranges::sort(rows);
    const std::vector<std::string> splits = router.known_split_rows(table);
    for (auto first = rows.begin(); first != rows.end();) {
        const auto split = std::ranges::upper_bound(splits, *first);
        const auto last = split == splits.end() ? rows.end() : std::lower_bound(first, rows.end(), *split);
        Message request;
        pb::ChangeObject& step = *request->mutable_mutation()->mutable_change_object();
        step.set_key(object_key_of(*first));
        step.mutable_forget_rows()->mutable_rows()->Add(first, last);
        const Message reply = co_await ask_bucket(router, table, std::string(home_of(*first)), std::move(request));
        const std::string& next = reply->mutation_result().object().next();
        first = next.empty() ? last : std::lower_bound(first, last, next);
    }
}

Task<> register_blob_of(Router& router, const Bucket& bucket, const pb::ObjectVersion& object) {
    if (!object.has_unregistered()) co_return;
    pb::ChangeBlobs request;
    *request.add_registered() = object.unregistered();
    co_await change_blobs(router, bucket.table(), std::move(request));
}

Task<> register_all_blobs(Router& router, std::string table) {
    std::string from;
    do {
        Message query;
        pb::ReadObjects& read = *query->mutable_query()->mutable_read_objects();
        read.set_key(from);
        read.mutable_list()->set_kind(pb::ReadObjects::List::UNREGISTERED);
        read.mutable_list()->set_limit(kBlobsPerEntryMax);
        const Message page = co_await ask_bucket(router, table, from, std::move(query));
        from = page->query_result().objects().next();
        pb::ChangeBlobs request;
        std::vector<std::string> rows;
        for (const pb::ObjectEntry& entry : page->query_result().objects().entries()) {
            if (entry.has_unregistered()) *request.add_registered() = entry.unregistered();
            rows.push_back(row_of(row_of(entry.key()), RowKind::kUnregistered, entry.blob()));
        }
        if (rows.empty()) continue;
        co_await change_blobs(router, table, std::move(request));
        co_await forget_rows(router, table, std::move(rows));
    } while (!from.empty());
}

Task<> fence_and_close(Router& router, std::vector<pb::BlobBlock> blocks) {
    const std::string table = blocks.front().table();
    pb::ChangeBlobs request;
    uint64_t epoch = 0;
    for (const pb::BlobBlock& block : blocks) {
        request.add_closed(block.id());
        epoch = std::max(epoch, block.epoch() + 1);
    }
    try {
        co_await seal_ranges(router, table, epoch);
        co_await register_all_blobs(router, table);
    } catch (const Error& error) {
        if (error.code != kNoSuchBucket) throw;
    }
    co_await change_blobs(router, table, std::move(request));
}

Task<> keep_closing_abandoned_blocks(Router& router) {
    std::map<uint64_t, int> polls;           // By block.
    std::map<std::string, Task<>> closings;  // By table.
    std::optional<Task<>> after_recovery;
    while (true) {
        co_await router.sleep(kBlockPollUs);
        Message query;
        query->mutable_query()->mutable_chunks_of_node()->set_every_node(true);
        query->mutable_query()->mutable_chunks_of_node()->set_only_blocks(true);
        const Message reply = co_await router.ask_node("", pb::ACTOR_FILES, 0, std::move(query));
        if (reply->query_result().recovered() && !after_recovery)
            after_recovery.emplace(register_in_all_buckets(router));
        std::map<uint64_t, int> earlier = std::exchange(polls, {});
        std::map<std::string, std::vector<pb::BlobBlock>> abandoned;
        for (const pb::BlobBlock& block : reply->query_result().blocks()) {
            polls[block.id()] = earlier[block.id()] + 1;
            if (polls[block.id()] > kPollsUntilAbandoned) abandoned[block.table()].push_back(block);
        }
        std::erase_if(closings, [](const auto& closing) { return closing.second.is_done(); });
        for (auto& [table, blocks] : abandoned) {
            if (closings.size() == kBucketsInParallel || closings.contains(table)) continue;
            for (const pb::BlobBlock& block : blocks) polls[block.id()] = 0;  // After a failure, others come first.
            closings.emplace(table, close_or_warn(router, std::move(blocks)));
        }
    }
}

}  // namespace sandstore::s3
