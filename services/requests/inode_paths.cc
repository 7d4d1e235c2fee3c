#include "services/requests/inode_paths.h"

#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/access/directory_cache.h"
#include "services/requests/request_query.h"

namespace sandstore::requests {
namespace {

constexpr std::string_view kInodeLead = "inode ", kUnnamedLead = "/(inode ", kPlaceSeparator = " -> ";
constexpr size_t kUnnamedRecordsMax = 1024;
constexpr uint64_t kPathSecondUs = 1'000'000;
constexpr uint64_t kPathLookupsPerSecondMax = 20;  // Each searches the entries of a few directories.
constexpr uint64_t kPathKeptUs = kPathSecondUs;    // A file that is refused tends to be refused again at once.
constexpr size_t kRecordsPerTurn = 64;

}  // namespace

bool may_be_unnamed_file(std::string_view recorded, std::string_view wanted) {
    const size_t end = recorded.rfind(kUnnamedLead), slash = wanted.rfind('/');
    return end != recorded.npos && slash != wanted.npos && recorded.substr(0, end).ends_with(wanted.substr(0, slash)) &&
           (slash > 0 || end == 0);
}

InodePaths::InodePaths(Dispatcher& dispatcher, RequestSink& sink, DelayedCalls::Sleep sleep)
    : dispatcher_(dispatcher), sink_(sink), sleep_(std::move(sleep)) {}

void InodePaths::add(RequestRecord record) {
    if (record.path.find(kInodeLead) == std::string::npos || waiting_.size() >= kUnnamedRecordsMax)
        return sink_.add(std::move(record));
    waiting_.push_back(std::move(record));
    if (namer_ && !namer_->is_done()) return;
    const WorkClassScope background({});
    namer_.emplace(name_waiting());
}

Task<> InodePaths::name_waiting() {
    for (size_t named = 1; !waiting_.empty(); ++named) {
        const std::string places = waiting_.front().path;
        const size_t split = std::min(places.size(), places.find(str_cat(kPlaceSeparator, kInodeLead)));
        std::string path = co_await with_path(places.substr(0, split));
        if (split < places.size()) {
            const std::string second = co_await with_path(places.substr(split + kPlaceSeparator.size()));
            str_append(&path, kPlaceSeparator, second);
        }
        RequestRecord record = std::move(waiting_.front());
        waiting_.pop_front();
        record.path = std::move(path);
        sink_.add(std::move(record));
        if (named % kRecordsPerTurn == 0) co_await sleep_(0);
    }
}

Task<std::string> InodePaths::with_path(std::string place) {
    if (!place.starts_with(kInodeLead)) co_return place;
    const size_t end = std::min(place.size(), place.find_first_of("/ ", kInodeLead.size()));
    const std::optional<uint64_t> inode = parse_count(place.substr(kInodeLead.size(), end - kInodeLead.size()));
    if (!inode) co_return place;
    std::string path = co_await find_path(*inode);
    if (path.empty()) co_return place;
    if (path.ends_with('/')) {
        path.pop_back();
        if (*inode != kRootInode) str_append(&path, kUnnamedLead, *inode, ")");
    }
    path += place.substr(end);
    co_return path.empty() ? "/" : path;
}

Task<std::string> InodePaths::find_path(uint64_t inode) {
    if (inode == kRootInode) co_return "/";
    const uint64_t now_us = dispatcher_.now_us();
    std::erase_if(known_, [now_us](const auto& entry) { return entry.second.until_us <= now_us; });
    if (const auto found = known_.find(inode); found != known_.end()) co_return found->second.path;
    if (now_us < unreachable_until_us_) co_return "";
    if (second_ == now_us / kPathSecondUs && lookups_ == kPathLookupsPerSecondMax)
        co_await sleep_(kPathSecondUs - now_us % kPathSecondUs);
    if (std::exchange(second_, dispatcher_.now_us() / kPathSecondUs) != dispatcher_.now_us() / kPathSecondUs)
        lookups_ = 0;
    ++lookups_;
    pb::Query query;
    query.mutable_stat()->mutable_at()->set_inode(inode);
    query.mutable_stat()->mutable_at()->set_no_follow(true);
    query.mutable_stat()->set_with_any_path(true);
    const Awaited<std::optional<std::string>> answered;
    ask_first_group(dispatcher_, message_of(std::move(query)), kPathSecondUs,
                    [done = answered.callback()](const pb::Status& status, const Message& reply) {
                        const bool is_known = reply->has_query_result() && status.code() != pb::STATUS_NOT_LEADER;
                        done(is_known ? std::optional(reply->query_result().value()) : std::nullopt);
                    });
    const std::optional<std::string> path = co_await answered;
    // During an outage every request fails, and their records must not wait for a timeout each.
    if (!path) unreachable_until_us_ = dispatcher_.now_us() + kPathSecondUs;
    known_[inode] = {path.value_or(""), dispatcher_.now_us() + kPathKeptUs};
    co_return path.value_or("");
}

}  // namespace sandstore::requests
