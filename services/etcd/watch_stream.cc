// Watch: one response stream, with the watches that the request body creates. The whole body is read first, as etcd
// does over HTTP/1.1. The stream ends when its last watch has been canceled.
#include <algorithm>
#include <map>

#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/call_memory.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kWatchRequestsMax = 1000;  // In one request body.
constexpr size_t kWatchesMax = 20'000;      // Of one node.
constexpr size_t kWatchKeyBytesMax = 8192;
constexpr uint64_t kWatchTickUs = 1'000'000;  // Between checks of an idle stream's client and its permissions.
constexpr uint64_t kEventsTimeoutUs = 1'000'000;
constexpr uint64_t kEventsRetryUs = 50'000;
// The events of one revision are sent in one response unless they exceed this size.
constexpr size_t kRevisionBytesMax = size_t{4} << 20;
constexpr size_t kWatchOverheadBytes = 1024;  // Apart from its keys, which count with the request's body.
constexpr int64_t kNoWatch = -1;

class WatchStream {
 public:
    explicit WatchStream(Call& call) : call_(call), shared_(call.shared), timer_(shared_.base, [this] { resume(); }) {
        shared_.watch_streams_gauge.set(static_cast<double>(++shared_.watch_streams));
    }
    WatchStream(const WatchStream&) = delete;
    ~WatchStream() {
        for (auto& [id, watch] : watches_) shared_.watches.remove(&watch.place);
        shared_.watch_streams_gauge.set(static_cast<double>(--shared_.watch_streams));
    }

    Task<> run(const std::vector<Etcd::WatchRequest>& requests) {
        const pb::KeyspaceResult current = co_await call_.read(pb::ReadKeyspace());
        demand(current.refusal());
        revision_ = current.revision();
        call_.is_message_stream = true;
        call_.settle_limits();
        call_.exchange.detect_dead_client();
        std::vector<Etcd::WatchResponse> responses;
        for (const Etcd::WatchRequest& request : requests) {
            if (request.has_create_request()) responses.push_back(create(request.create_request()));
            if (request.has_cancel_request()) cancel(request.cancel_request().watch_id(), &responses);
            if (request.has_progress_request()) ++progress_requests_;
        }
        for (const Etcd::WatchResponse& response : responses) co_await send(response);
        while (true) {
            is_woken_ = false;
            for (auto next = watches_.begin(); next != watches_.end();) {
                const auto current = next++;  // Serving a watch may remove it.
                co_await serve(current);
            }
            co_await answer_progress_requests();
            if (watches_.empty()) break;
            co_await wait();
        }
        co_await call_.end_stream();
    }

 private:
    struct Watch {
        WatchHub::Watch place;
        Etcd::WatchRequest::Create request;
        uint64_t last_sent_us = 0;
    };
    using Watches = std::map<int64_t, Watch>;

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
        return shared_.watches.size() >= kWatchesMax ? "this node has too many watches" : "";
    }

    Etcd::WatchResponse create(const Etcd::WatchRequest::Create& request) {
        Etcd::WatchResponse response = response_for(kNoWatch, revision_);
        response.set_created(true);
        const std::string key = request.key().empty() ? std::string(1, '\0') : request.key();
        if (const std::string_view problem = problem_with(request, key); !problem.empty()) {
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
        watch.place.wake = [this] {
            is_woken_ = true;
            timer_.start_us(0);
        };
        shared_.watches.add(&watch.place, revision_);
        return response;
    }

    void cancel(int64_t id, std::vector<Etcd::WatchResponse>* responses) {
        const auto found = watches_.find(id);
        if (found == watches_.end()) return;
        remove(found);
        responses->push_back(response_for(id, revision_));
        responses->back().set_canceled(true);
    }

    void remove(Watches::iterator watch) {
        shared_.watches.remove(&watch->second.place);
        watches_.erase(watch);
    }

    Task<> serve(Watches::iterator at) {
        Watch& watch = at->second;
        if (watch.place.failure) throw Error(*watch.place.failure);
        if (watch.place.is_behind) co_return co_await deliver(at);
        const bool is_due = shared_.dispatcher.now_us() >= watch.last_sent_us + shared_.options.progress_interval_us;
        if (!watch.request.progress_notify() || !is_due) co_return;
        watch.last_sent_us = shared_.dispatcher.now_us();
        co_await send(response_for(at->first, delivered_revision(watch)));
    }

    // A watch that starts in the future has missed nothing, but must not report a revision that does not exist yet.
    int64_t delivered_revision(const Watch& watch) const {
        const bool has_started = watch.place.next_revision > watch.request.start_revision();
        const int64_t delivered = watch.place.next_revision - 1;
        return has_started ? delivered : std::min(delivered, revision_);
    }

    Task<> answer_progress_requests() {
        if (progress_requests_ == 0) co_return;
        for (const auto& [id, watch] : watches_) {
            if (watch.place.next_revision <= revision_) co_return;
        }
        for (; progress_requests_ > 0; --progress_requests_) co_await send(response_for(kNoWatch, revision_));
    }

    // Sends the next events, up to the end of a revision.
    Task<> deliver(Watches::iterator at) {
        Watch& watch = at->second;
        pb::ReadKeyspace::Events query;
        query.set_key(watch.place.key);
        query.set_range_end(watch.place.range_end);
        query.set_from_revision(watch.place.next_revision);
        query.set_prev_kv(watch.request.prev_kv());
        std::string events;
        int64_t revision = 0;
        bool owes_last_fragment = false;
        do {
            pb::KeyspaceResult page = co_await read_page(watch, query);
            if (page.refusal() == pb::KeyspaceResult::COMPACTED) co_return co_await cancel_as_compacted(at, page);
            revision = page.revision();
            const size_t held = events.size();
            add_events(watch, &page, &query, &events);
            page = pb::KeyspaceResult();
            call_.hold(events.size() - held);
            if (query.from_event() != 0 && events.size() >= kRevisionBytesMax) {
                co_await send_events(at, revision, std::exchange(events, std::string()), watch.request.fragment());
                owes_last_fragment = watch.request.fragment();
            }
        } while (query.from_event() != 0);
        if (!events.empty() || owes_last_fragment) co_await send_events(at, revision, std::move(events), false);
        shared_.watches.catch_up(&watch.place, query.from_revision());
        is_woken_ |= watch.place.is_behind;
    }

    // Moves `query` behind the events that it adds. If the page ends inside a revision but has others before it, that
    // revision is left for the next response.
    static void add_events(const Watch& watch, pb::KeyspaceResult* page, pb::ReadKeyspace::Events* query,
                           std::string* events) {
        if (page->next_revision() > query->from_revision()) page->set_next_event(0);
        for (const Etcd::Event& event : page->events()) {
            if (page->next_event() == 0 && event.kv().mod_revision() >= page->next_revision()) break;
            const int filter =
                event.type() == Etcd::Event::PUT ? Etcd::WatchRequest::NOPUT : Etcd::WatchRequest::NODELETE;
            if (std::ranges::count(watch.request.filters(), filter) > 0) continue;
            str_append(events, events->empty() ? "{" : ",{");
            append_members(event, events);
            *events += '}';
        }
        query->set_from_revision(page->next_revision());
        query->set_from_event(page->next_event());
    }

    // The hub sets the watch's failure if the keyspace stays unreachable.
    Task<pb::KeyspaceResult> read_page(const Watch& watch, const pb::ReadKeyspace::Events& query) {
        while (true) {
            const MemoryReservation for_page = co_await call_.reserve_for_read(kEventPageBytesMax);
            std::optional<pb::KeyspaceResult> page = co_await shared_.keyspace.read_events(query, kEventsTimeoutUs);
            if (watch.place.failure) throw Error(*watch.place.failure);
            if (page) {
                co_await call_.await_turn_for(*page);
                co_return std::move(*page);
            }
            co_await shared_.keyspace.world().sleep(kEventsRetryUs);
            call_.exchange.demand_client();
        }
    }

    Task<> cancel_as_compacted(Watches::iterator at, const pb::KeyspaceResult& page) {
        Etcd::WatchResponse response = response_for(at->first, 0);
        response.set_canceled(true);
        response.set_compact_revision(page.compact_revision());
        remove(at);
        return send(response);
    }

    Task<> send_events(Watches::iterator at, int64_t revision, std::string&& events, bool is_fragment) {
        at->second.last_sent_us = shared_.dispatcher.now_us();
        call_.release(events.size());
        Etcd::WatchResponse response = response_for(at->first, revision);
        response.set_fragment(is_fragment);
        Task<> sending = send(response, events);
        std::string().swap(events);  // A slow client must not keep this copy.
        return sending;
    }

    Task<> send(const Etcd::WatchResponse& response, std::string_view events = "") {
        std::string text = "{\"result\":{";
        append_members(response, &text);
        text.reserve(text.size() + events.size() + sizeof(R"(,"events":[]}})"));
        if (!events.empty()) str_append(&text, ",\"events\":[", events, "]");
        return send_if_authorized(std::move(text) + "}}\n");
    }

    Task<> send_if_authorized(std::string text) {
        co_await call_.reauthorize();
        co_await call_.send(std::move(text));
    }

    Task<> wait() {
        const Awaited<bool> over;
        on_timer_ = over.callback();
        timer_.start_us(is_woken_ ? 0 : std::min(kWatchTickUs, shared_.options.progress_interval_us));
        co_await over;
        if (is_woken_ && shared_.dispatcher.now_us() < checked_us_ + kWatchTickUs) co_return;
        checked_us_ = shared_.dispatcher.now_us();
        call_.exchange.demand_client();
        co_await call_.reauthorize();
    }

    void resume() {
        if (on_timer_) std::exchange(on_timer_, nullptr)(true);
    }

    Call& call_;
    Shared& shared_;
    LoopTimer timer_;
    std::function<void(bool)> on_timer_;
    bool is_woken_ = false;
    uint64_t checked_us_ = 0;
    int64_t revision_ = 0;  // When the stream began.
    int64_t next_id_ = 0;
    size_t progress_requests_ = 0;  // Not answered yet.
    Watches watches_;
};

}  // namespace

Task<> watch(Call& call) {
    std::vector<Etcd::WatchRequest> requests;
    for (const Json::Value& object : call.objects(kWatchRequestsMax)) read_message(object, &requests.emplace_back());
    const auto is_empty = [](const Etcd::WatchRequest& request) {
        return request.request_union_case() == Etcd::WatchRequest::REQUEST_UNION_NOT_SET;
    };
    if (requests.empty() || std::ranges::any_of(requests, is_empty)) {
        fail(Code::kInvalidArgument, "a watch request needs create_request, cancel_request or progress_request");
    }
    if (call.shared.watch_streams >= call.shared.options.watch_streams_max) {
        fail(Code::kResourceExhausted, kTooManyRequests,
             str_cat("this node has too many watch streams (limit ", call.shared.options.watch_streams_max, ")"));
    }
    call.hold(requests.size() * kWatchOverheadBytes);
    WatchStream stream(call);
    co_await stream.run(requests);
}

}  // namespace sandstore::etcd
