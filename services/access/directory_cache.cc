#include "services/access/directory_cache.h"

#include <utility>

#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr uint64_t kAskUs = 700'000;  // Less than a client waits for its hello's answer, or for a status.
constexpr uint64_t kCutOffUs = 2'000'000;
constexpr uint64_t kKeptFreshUs = 600'000'000;
constexpr uint64_t kRenewalPauseUs = 50'000;

const pb::Status& status_in(const Message& reply) {
    if (reply->has_query_result()) return reply->query_result().status();
    return reply->has_mutation_result() ? reply->mutation_result().status() : reply->request_failed().status();
}

}  // namespace

void ask_first_group(Dispatcher& dispatcher, Message request, uint64_t timeout_us,
                     std::function<void(const pb::Status&, const Message&)> done) {
    const auto again = std::make_shared<Message>(request.clone());
    dispatcher.ask(pb::ACTOR_FILES, std::move(request), timeout_us,
                   [&dispatcher, again, timeout_us, done](Message reply) {
                       const pb::Status& status = status_in(reply);
                       if (status.code() != pb::STATUS_NOT_LEADER || status.leader_id().empty())
                           return done(status, reply);
                       dispatcher.ask({status.leader_id(), pb::ACTOR_FILES}, std::move(*again), timeout_us,
                                      [done](Message second) { done(status_in(second), second); });
                   });
}

bool DirectoryCache::is_fresh() {
    const uint64_t now_us = dispatcher_.now_us();
    used_us_ = now_us;
    if (!is_kept_fresh_) keep_fresh();
    const bool fresh = now_us < fresh_until_us_;
    if (fresh && now_us + kFreshUs / 2 >= fresh_until_us_ && !asking_ && !is_cut_off()) ask();
    return fresh;
}

bool DirectoryCache::is_cut_off() const {
    return dispatcher_.now_us() < cut_off_until_us_;
}

void DirectoryCache::renew(uint64_t patience_us, std::function<void(bool)> done) {
    if (waiting_.size() >= kWaitingMax) return done(false);
    waiting_.push_back({dispatcher_.now_us() + patience_us, std::move(done)});
    if (!asking_) ask();
}

Message DirectoryCache::question() const {
    pb::Query query;
    query.set_any_node(dispatcher_.peers().trusts_own_replicas());
    *query.mutable_read_identities() = directory_.question();
    return message_of(std::move(query));
}

// Between distant nodes, one read at a time cannot keep up with the lease. These reads overlap, so they only confirm
// that nothing has changed.
void DirectoryCache::keep_fresh() {
    is_kept_fresh_ = dispatcher_.peers().distance_us() != 0 && dispatcher_.now_us() < used_us_ + kKeptFreshUs;
    if (!is_kept_fresh_) return;
    after_(kFreshUs / 4, [this] { keep_fresh(); });
    const auto confirm = [this, asked_us = dispatcher_.now_us()](const pb::Status&, const Message& reply) {
        if (!reply->query_result().has_identities()) return;
        const pb::Identities& found = reply->query_result().identities();
        const pb::ReadIdentities known = directory_.question();
        if (found.version() == known.version() && found.groups_version() == known.groups_version() &&
            found.has_own_uids() == directory_.has_own_uids()) {
            fresh_until_us_ = std::max(fresh_until_us_, asked_us + kFreshUs);
        } else if (!asking_) {
            ask();
        }
    };
    ask_first_group(dispatcher_, question(), kAskUs, confirm);
}

void DirectoryCache::ask() {
    asking_ = true;
    ask_first_group(dispatcher_, question(), kAskUs,
                    [this, asked_us = dispatcher_.now_us(), covered = waiting_.size()](
                        const pb::Status&, const Message& reply) { on_answer(reply, asked_us, covered); });
}

// A read covers only the waiters that came before it was sent.
void DirectoryCache::on_answer(const Message& reply, uint64_t asked_us, size_t covered_waiters) {
    const uint64_t now_us = dispatcher_.now_us();
    const bool known = reply->query_result().has_identities();
    cut_off_until_us_ = known ? 0 : now_us + kCutOffUs;
    if (known) {
        directory_.update(reply->query_result().identities());
        fresh_until_us_ = std::max(fresh_until_us_, asked_us + kFreshUs);
    }
    std::vector<Waiter> ended;
    size_t position = 0;
    for (Waiter& waiter : std::exchange(waiting_, {})) {
        const bool gives_up = waiter.until_us <= now_us + kRenewalPauseUs || dispatcher_.peers().view().cut_off();
        const bool ends = known ? position++ < covered_waiters : gives_up;
        (ends ? ended : waiting_).push_back(std::move(waiter));
    }
    for (const Waiter& waiter : ended) waiter.done(known);
    if (waiting_.empty()) {
        asking_ = false;
    } else if (known) {
        ask();
    } else {
        after_(kRenewalPauseUs, [this] { ask(); });
    }
}

}  // namespace sandstore
