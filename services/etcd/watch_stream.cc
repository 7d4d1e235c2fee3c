// Watch: one response stream for many watches. Over gRPC they are created and canceled at any time. A JSON stream has
// those of its request body, and ends when the last one has been canceled.
#include <algorithm>
#include <map>
#include <set>

#include "runtime/async/scope_exit.h"
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/call_memory.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kWatchRequestsMax = 1000;  // In one JSON body, or in one batch.
constexpr size_t kWatchKeyBytesMax = 8192;
constexpr uint64_t kWatchTickUs = 1'000'000;  // Between checks of an idle stream's client and its permissions.
constexpr uint64_t kEventsTimeoutUs = 1'000'000;
constexpr uint64_t kEventsRetryUs = 50'000;
// The events of one revision are sent in one response unless they exceed this size.
constexpr size_t kRevisionBytesMax = size_t{4} << 20;
constexpr size_t kFragmentBytes = size_t{1} << 20;  // The same for a gRPC watch that asks for fragments.
constexpr size_t kWatchOverheadBytes = 1024;        // Apart from its keys.
constexpr size_t kWatchesPerTurn = 256;
constexpr int64_t kNoWatch = -1;

using WatchRequests = std::vector<Etcd::WatchRequest>;

keyspace::KeySpan watched_keys(const Etcd::WatchRequest::Create& request) {
    return {request.key().empty() ? std::string_view("\0", 1) : request.key(), request.range_end()};
}

class WatchStream {
 public:
    explicit WatchStream(Call& call) : call_(call), shared_(call.shared), timer_(shared_.base, [this] { resume(); }) {
        shared_.watch_streams_gauge.set(static_cast<double>(++shared_.watch_streams));
        shared_.json_watch_streams += call_.is_grpc() ? 0 : 1;
        call_.notify_of_requests([this] { wake(); });
    }
    WatchStream(const WatchStream&) = delete;
    ~WatchStream() {
        call_.notify_of_requests(nullptr);
        for (auto& [id, watch] : watches_) shared_.watches.remove(&watch.place);
        shared_.json_watch_streams -= call_.is_grpc() ? 0 : 1;
        shared_.watch_streams_gauge.set(static_cast<double>(--shared_.watch_streams));
    }

    Task<> run(WatchRequests requests) {
        call_.is_message_stream = true;
        call_.settle_limits();
        while (true) {
            is_woken_ = !requests.empty();  // More may follow.
            if (!requests.empty()) co_await handle(std::move(requests));
            co_await serve_ready();
            co_await answer_progress_requests();
            if (watches_.empty() && !call_.is_grpc()) break;
            co_await wait();
            if (shared_.dispatcher.now_us() >= next_tick_us_) co_await tick();
            requests = call_.take_requests<Etcd::WatchRequest>(kWatchRequestsMax);
        }
        co_await call_.end_stream();
    }

 private:
    struct Watch {
        WatchHub::Watch place;
        Etcd::WatchRequest::Create request;
        uint64_t last_sent_us = 0;
        bool continues = false;  // Its start was not compacted (ReadKeyspace.continues).
        MemoryReservation memory{MemoryUse::kEtcdRequests};
    };
    using Watches = std::map<int64_t, Watch>;

    // --- Requests

    Task<> handle(WatchRequests requests) {
        // A JSON body is counted already.
        const MemoryReservation memory(MemoryUse::kEtcdRequests,
                                       call_.is_grpc() ? requests.size() * kWatchOverheadBytes : 0);
        if (revision_ == 0 || std::ranges::any_of(requests, &Etcd::WatchRequest::has_create_request))
            co_await read_revision();
        std::vector<Etcd::WatchResponse> responses;
        for (const Etcd::WatchRequest& request : requests) {
            if (request.has_create_request()) {
                const bool is_allowed = co_await may_read(watched_keys(request.create_request()));
                responses.push_back(create(request.create_request(), is_allowed));
            }
            if (request.has_cancel_request()) cancel(request.cancel_request().watch_id(), &responses);
            if (request.has_progress_request()) note_progress_request();
        }
        for (const Etcd::WatchResponse& response : responses) co_await send(response);
    }

    Task<> read_revision() {
        while (true) {
            try {
                const pb::KeyspaceResult current = co_await call_.read(pb::ReadKeyspace());
                demand(current.refusal());
                revision_ = current.revision();
                co_return;
            } catch (const Error& error) {
                if (!call_.is_grpc() || !outlasts(error)) throw;
            }
            co_await pause();
        }
    }

    bool outlasts(const Error& error) const { return error.what() == kNoLeader && !call_.needs_leader(); }

    // Waits until the permissions can be checked. A denial ends a JSON stream, but only one watch of a gRPC stream.
    Task<bool> may_read(keyspace::KeySpan keys) {
        while (true) {
            const pb::Status status = co_await call_.check("kv:Read", keys);
            if (status.code() == pb::STATUS_OK) co_return true;
            if (status.code() == pb::STATUS_EACCES && call_.is_grpc()) {
                call_.audit_refusal(status);
                call_.record_refusal(keys.key, "PermissionDenied", status.message());
                co_return false;
            }
            if (status.code() != pb::STATUS_UNAVAILABLE || call_.needs_leader()) demand(status);
            co_await pause();
        }
    }

    // A client may resume after `revision`, so the watch must have no unsent event up to there.
    Etcd::WatchResponse response_for(int64_t id, int64_t revision) const {
        Etcd::WatchResponse response;
        *response.mutable_header() = shared_.keyspace.header(revision);
        response.set_watch_id(id);
        return response;
    }

    std::string_view problem_with(const Etcd::WatchRequest::Create& request, const std::string& key) const {
        const std::string& end = request.range_end();
        if (!end.empty() && end != std::string(1, '\0') && key >= end) return "mvcc: watcher range is empty";
        if (request.watch_id() != 0 && watches_.contains(request.watch_id())) {
            return "mvcc: duplicate watch ID provided on the WatchStream";
        }
        if (key.size() + end.size() > kWatchKeyBytesMax) return kRequestTooLarge;
        return shared_.watches.size() >= WatchHub::kWatchesMax ? "this node has too many watches" : "";
    }

    Etcd::WatchResponse create(const Etcd::WatchRequest::Create& request, bool is_allowed) {
        Etcd::WatchResponse response = response_for(kNoWatch, revision_);
        if (request.start_revision() > 0)  // Revision 1 has no events.
            response.mutable_header()->set_revision(
                std::min(revision_, std::max<int64_t>(request.start_revision() - 1, 1)));
        response.set_created(true);
        const std::string key(watched_keys(request).key);
        std::string_view problem = is_allowed ? problem_with(request, key) : kPermissionDenied;
        MemoryReservation memory(MemoryUse::kEtcdRequests);
        // The first watch passes like any small request.
        const size_t bytes = kWatchOverheadBytes + 2 * request.SpaceUsedLong();
        if (problem.empty() && !watches_.empty() && !memory.grow_or_refuse(bytes)) problem = kTooManyRequests;
        memory.resize(bytes);
        if (!problem.empty()) {
            if (is_allowed) call_.record_refusal(key, "Canceled", problem);
            response.set_canceled(true);
            response.set_cancel_reason(std::string(problem));
            return response;
        }
        while (request.watch_id() == 0 && watches_.contains(next_id_)) ++next_id_;
        response.set_watch_id(request.watch_id() != 0 ? request.watch_id() : next_id_++);
        Watch& watch = watches_[response.watch_id()];
        watch.request = request;
        watch.last_sent_us = shared_.dispatcher.now_us();
        watch.place.key = key;
        watch.place.range_end = request.range_end();
        watch.place.next_revision =
            request.start_revision() == 0 ? revision_ + 1 : std::max<int64_t>(request.start_revision(), 0);
        watch.memory = std::move(memory);
        watch.continues = watch.place.next_revision > revision_;
        watch.place.needs_leader = call_.needs_leader();
        watch.place.wake = [this, id = response.watch_id()] {
            ready_.insert(id);
            wake();
        };
        shared_.watches.add(&watch.place, revision_);
        ready_.insert(response.watch_id());
        return response;
    }

    void cancel(int64_t id, std::vector<Etcd::WatchResponse>* responses) {
        const auto found = watches_.find(id);
        if (found == watches_.end()) return;
        responses->push_back(response_for(id, std::max<int64_t>(delivered_revision(found->second), 1)));
        responses->back().set_canceled(true);
        remove(found);
    }

    void remove(Watches::iterator watch) {
        shared_.watches.remove(&watch->second.place);
        watches_.erase(watch);
    }

    // --- Progress

    // A client resumes after the revision of a progress response, so a watch that starts later must not get one.
    bool starts_in_future(const Watch& watch) const {
        return call_.is_grpc() && watch.request.start_revision() > shared_.keyspace.revision_seen() + 1;
    }

    int64_t delivered_revision(const Watch& watch) const {
        return std::min(shared_.watches.position_of(watch.place) - 1, shared_.keyspace.revision_seen());
    }

    void note_progress_request() {
        progress_requests_ = std::min(progress_requests_ + 1, kWatchRequestsMax);
        progress_revision_min_ = shared_.keyspace.revision_seen();
    }

    Task<> answer_progress_requests() {
        if (progress_requests_ == 0) co_return;
        int64_t revision = shared_.keyspace.revision_seen();
        int64_t revision_min = progress_revision_min_;
        Watch* slowest = nullptr;
        for (auto& [id, watch] : watches_) {
            if (starts_in_future(watch)) progress_requests_ = 0;  // etcd drops them too.
            if (call_.is_grpc()) revision_min = std::max(revision_min, watch.request.start_revision() - 1);
            if (delivered_revision(watch) < revision) slowest = &watch;
            revision = std::min(revision, delivered_revision(watch));
        }
        if (slowest != nullptr && revision < std::max(revision_min, revision_))
            co_return shared_.watches.wake_on_progress(&slowest->place);
        for (; progress_requests_ > 0; --progress_requests_) co_await send(response_for(kNoWatch, revision));
    }

    Task<> tick() {
        const uint64_t now_us = shared_.dispatcher.now_us();
        const uint64_t interval_us = shared_.options.progress_interval_us;
        next_tick_us_ = now_us + std::min(kWatchTickUs, interval_us / 4);
        call_.demand_client();
        try {
            co_await call_.reauthorize();
        } catch (const Error& error) {
            if (!outlasts(error)) throw;
        }
        for (auto& [id, watch] : watches_) {
            if (!watch.request.progress_notify() || now_us < watch.last_sent_us + interval_us) continue;
            if (watch.place.is_behind || starts_in_future(watch)) continue;
            watch.last_sent_us = now_us;
            co_await send(response_for(id, delivered_revision(watch)));
        }
    }

    // --- Events

    Task<> serve_ready() {
        const std::set<int64_t> ready = std::exchange(ready_, {});
        size_t served = 0;
        for (const int64_t id : ready) {
            const auto at = watches_.find(id);
            if (at == watches_.end()) continue;
            if (at->second.place.failure) throw Error(*at->second.place.failure);
            if (at->second.place.is_behind) co_await deliver(at);
            if (++served % kWatchesPerTurn == 0) co_await shared_.clock.sleep(0);
        }
    }

    // Sends the next events, up to the end of a revision.
    Task<> deliver(Watches::iterator at) {
        Watch& watch = at->second;
        pb::ReadKeyspace::Events query;
        query.set_from_revision(watch.place.next_revision);
        ResponseWriter events(call_.encoding, Etcd::WatchResponse::default_instance(),
                              Etcd::WatchResponse::kEventsFieldNumber);
        MemoryReservation memory(MemoryUse::kEtcdRequests);
        const size_t bytes_max = call_.is_grpc() && watch.request.fragment() ? kFragmentBytes : kRevisionBytesMax;
        bool is_fragment = false;
        WatchBudget::Claim claim(shared_.watch_budget);
        pb::ReadKeyspace::Events first_unsent = query;
        for (bool is_whole = false; !is_whole;) {
            if (!add_recent(watch, &query, &events)) {
                pb::KeyspaceResult page = co_await read_page(watch, query);
                if (page.refusal() == pb::KeyspaceResult::COMPACTED)
                    co_return co_await end_watch(at, page.compact_revision(), "", is_fragment);
                add_page(watch, &page, &query, &events);
            }
            watch.continues = true;
            memory.resize(events.bytes());
            is_whole = query.from_event() == 0;
            // Watches that each kept part of a revision while they waited could leave no memory to read the rest.
            const size_t needed =
                is_whole || events.bytes() == 0 ? events.bytes() : std::max(events.bytes(), bytes_max);
            if (!claim.try_grow_to(needed)) {
                events.finish(Etcd::WatchResponse::default_instance());  // Discards them.
                memory.resize(0);
                query = first_unsent;
                is_whole = false;
                co_await claim.wait_for(shared_.clock, needed);
                if (watch.place.failure) throw Error(*watch.place.failure);
                continue;
            }
            if (is_whole ? events.bytes() == 0 && !is_fragment : events.bytes() < bytes_max) continue;
            const bool is_allowed = co_await may_read(watch.place.span());
            if (!is_allowed) co_return co_await end_watch(at, 0, kPermissionDenied, is_fragment);
            // clientv3 joins fragments even if it did not ask for them. Without the mark, it could resume
            // after half a revision.
            is_fragment = !is_whole && (watch.request.fragment() || call_.is_grpc());
            Etcd::WatchResponse response = response_for(at->first, query.from_revision() - 1);
            response.set_fragment(is_fragment);
            watch.last_sent_us = shared_.dispatcher.now_us();
            memory.resize(0);
            claim.shrink_to(events.bytes());
            call_.slow_memory().on_set_aside = [&claim] { claim.shrink_to(0); };
            const ScopeExit forget([this] { call_.slow_memory().on_set_aside = nullptr; });
            co_await call_.send(events.finish(response));
            claim.shrink_to(0);
            first_unsent = query;
        }
        if (watch.place.failure) throw Error(*watch.place.failure);
        shared_.watches.catch_up(&watch.place, query.from_revision());
        if (watch.place.is_behind) watch.place.wake();
    }

    // Leaves `event` as it was.
    void add_event(const Watch& watch, Etcd::Event& event, ResponseWriter* events) {
        const int filter = event.type() == Etcd::Event::PUT ? Etcd::WatchRequest::NOPUT : Etcd::WatchRequest::NODELETE;
        if (!watch.place.span().contains(event.kv().key()) || std::ranges::count(watch.request.filters(), filter) > 0)
            return;
        Etcd::KeyValue* unwanted = watch.request.prev_kv() ? nullptr : event.release_prev_kv();
        events->add(event);
        if (unwanted != nullptr) event.set_allocated_prev_kv(unwanted);
        progress_revision_min_ = std::max(progress_revision_min_, event.kv().mod_revision());
    }

    // This and the next function move `query` behind the events that they add. False: ask the keyspace.
    bool add_recent(const Watch& watch, pb::ReadKeyspace::Events* query, ResponseWriter* events) {
        RecentEvents& recent = shared_.watches.recent();
        if (!watch.continues || query->from_event() != 0 || !recent.has(query->from_revision())) return false;
        if (!MemoryReservation(MemoryUse::kEtcdRequests).try_grow(RecentEvents::kBytesMax)) return false;
        query->set_from_revision(
            recent.visit_from(query->from_revision(), [&](Etcd::Event& event) { add_event(watch, event, events); }));
        return true;
    }

    // If the page ends inside a revision but has others before it, that revision is left for the next response.
    void add_page(const Watch& watch, pb::KeyspaceResult* page, pb::ReadKeyspace::Events* query,
                  ResponseWriter* events) {
        if (page->next_revision() > query->from_revision()) page->set_next_event(0);
        for (Etcd::Event& event : *page->mutable_events()) {
            if (page->next_event() == 0 && event.kv().mod_revision() >= page->next_revision()) break;
            add_event(watch, event, events);
        }
        query->set_from_revision(page->next_revision());
        query->set_from_event(page->next_event());
    }

    Task<pb::KeyspaceResult> read_page(const Watch& watch, pb::ReadKeyspace::Events query) {
        query.set_key(watch.place.key);
        query.set_range_end(watch.place.range_end);
        query.set_prev_kv(watch.request.prev_kv());
        while (true) {
            const MemoryReservation for_page = co_await call_.reserve_for_read(kEventPageBytesMax);
            std::optional<pb::KeyspaceResult> page =
                co_await shared_.keyspace.read_events(query, kEventsTimeoutUs, watch.continues);
            if (watch.place.failure) throw Error(*watch.place.failure);
            if (page && page->revision() >= query.from_revision()) {
                co_await call_.await_turn_for(*page);
                co_return std::move(*page);
            }
            co_await pause();
        }
    }

    Task<> end_watch(Watches::iterator at, int64_t compact_revision, std::string_view reason, bool follows_fragment) {
        // clientv3 would take the response for the last fragment. It learns the cause when it resumes the watch.
        if (follows_fragment && call_.is_grpc()) fail(Code::kUnavailable, "a watch has ended inside a revision");
        if (compact_revision != 0)
            call_.record_refusal(
                at->second.place.key, "OutOfRange",
                str_cat("the watch needs a revision before ", compact_revision, ", which is compacted"));
        Etcd::WatchResponse response = response_for(at->first, 0);
        response.set_canceled(true);
        response.set_compact_revision(compact_revision);
        response.set_cancel_reason(std::string(reason));
        remove(at);
        return send(response);
    }

    Task<> send(const Etcd::WatchResponse& response) { return call_.send(encode(call_.encoding, response)); }

    // --- Waiting

    Task<> pause() {
        co_await shared_.clock.sleep(kEventsRetryUs);
        call_.demand_client();
    }

    Task<> wait() {
        const Awaited<bool> over;
        on_timer_ = over.callback();
        timer_.start_us(is_woken_ ? 0 : next_tick_us_ - std::min(next_tick_us_, shared_.dispatcher.now_us()));
        co_await over;
    }

    void wake() {
        if (!std::exchange(is_woken_, true)) timer_.start_us(0);
    }

    void resume() {
        if (on_timer_) std::exchange(on_timer_, nullptr)(true);
    }

    Call& call_;
    Shared& shared_;
    LoopTimer timer_;
    std::function<void(bool)> on_timer_;
    bool is_woken_ = false;
    uint64_t next_tick_us_ = 0;
    int64_t revision_ = 0;  // When the newest watches were created.
    int64_t next_id_ = 0;
    size_t progress_requests_ = 0;       // Not answered yet.
    int64_t progress_revision_min_ = 0;  // A lower one would be stale, or would make a client repeat events.
    std::set<int64_t> ready_;            // The watches that the hub has woken.
    Watches watches_;
};

}  // namespace

Task<> watch(Call& call) {
    WatchRequests requests = call.take_requests<Etcd::WatchRequest>(kWatchRequestsMax);
    const auto is_empty = [](const Etcd::WatchRequest& request) {
        return request.request_union_case() == Etcd::WatchRequest::REQUEST_UNION_NOT_SET;
    };
    if (!call.is_grpc() && (requests.empty() || std::ranges::any_of(requests, is_empty))) {
        fail(Code::kInvalidArgument, "a watch request needs create_request, cancel_request or progress_request");
    }
    if (!call.is_grpc() && call.shared.json_watch_streams >= call.shared.options.watch_streams_max) {
        fail(Code::kResourceExhausted, kTooManyRequests,
             str_cat("this node has too many watch streams (limit ", call.shared.options.watch_streams_max, ")"));
    }
    WatchStream stream(call);
    co_await stream.run(std::move(requests));
}

}  // namespace sandstore::etcd
