// What a node notes about one client request, for its request log (services/requests). Front ends describe the request,
// and the code that makes it wait says for what. For the event loop's thread.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/work_class.h"

namespace sandstore {

class PortHost;
class RequestTrace;

// What a request's time is spent on. While it waits for several things, the first of them is charged.
enum class TimeUse : uint8_t { kClient, kLimit, kMemory, kAuthorization, kChunks, kSearch, kMetadata, kNode };
inline constexpr size_t kTimeUses = static_cast<size_t>(TimeUse::kNode) + 1;

inline constexpr uint64_t kSlowRequestUs = 1'000'000;

// A part of a batch or stream that was refused, although the request as a whole may succeed.
struct RefusedItem {
    std::string path, bucket;  // As in RequestRecord.
    std::string error, message;
    int status = 0;  // Of HTTP. 0: there is none.
};

// Its texts may be any bytes of any length. Never put a header, a body or a whole query string into them.
struct RequestRecord {
    std::string_view api;  // A constant: "s3", "search", "etcd", "http" or "native".
    std::string id, operation, method, path, bucket;
    std::string address, user, access_key;
    std::string error, message;  // A code, such as "AccessDenied", and a sentence. Without a code, `status` decides.
    std::string missing_permission, resource;
    std::string traceparent, tracestate;  // The W3C headers.
    int status = 0;                       // Of HTTP. 0: there is none.
    uint64_t received_bytes = 0, sent_bytes = 0;
    uint64_t duration_us = 0;
    std::array<uint64_t, kTimeUses> time_us = {};
    bool is_open_ended = false;  // It is meant to wait, as a watch is, so it is never slow.
    bool is_internal = false;    // A part of the cluster has sent it for its own work.
    // Each becomes a record of its own (services/http/refused_items.h).
    std::vector<RefusedItem> refused_items;

    bool has_failed() const {
        return status >= 400 || !refused_items.empty() ||
               (!error.empty() && error != "NOT_LEADER" && error != "ENODATA");
    }
    bool is_slow() const { return duration_us >= kSlowRequestUs && !is_open_ended; }
};

// Takes the records of the thread that constructs it.
class RequestSink {
 public:
    RequestSink(const PortHost& clock, uint64_t first_number);
    RequestSink(const RequestSink&) = delete;
    virtual ~RequestSink();

    static RequestSink* current();  // Of this thread, or null.

    // Whether requests that are neither failed nor slow need a record. Each of them goes to add() or to skip().
    bool wants_all(uint64_t now_us) const { return now_us < wants_all_until_us_; }
    virtual void add(RequestRecord record) = 0;
    void skip() { ++skipped_; }

 protected:
    uint64_t wants_all_until_us_ = 0;
    uint64_t skipped_ = 0;

 private:
    friend class RequestTrace;

    const PortHost& clock_;
    uint64_t number_;                    // Of the last request.
    std::vector<RequestTrace*> traces_;  // In progress, by their tags modulo its size.
    size_t trace_count_ = 0;
    uint32_t last_tag_ = 0;
};

// Lives as long as its request, and then passes the record on. It sets WorkClass::request, by which waits find it.
// Requires RequestSink::current().
class RequestTrace {
 public:
    RequestTrace(std::string_view api, std::string_view traceparent);
    RequestTrace(const RequestTrace&) = delete;
    ~RequestTrace();

    // False if the record will be dropped, so that describing the request would be wasted. Ask when it is over.
    bool is_wanted() const;
    using Id = std::array<char, 17>;  // Hexadecimal digits and a null character.
    Id id() const;

    // Both do nothing for the tag of a request that has ended, or for 0.
    static void begin_wait(uint32_t tag, TimeUse use) { change_waits(tag, use, 1); }
    static void end_wait(uint32_t tag, TimeUse use) { change_waits(tag, use, -1); }

    RequestRecord record;
    bool is_complete = false;  // The whole response was sent.
    bool has_own_id = false;   // The front end sends an ID, and sets record.id to it.

 private:
    static void change_waits(uint32_t tag, TimeUse use, int change);
    void charge(uint64_t now_us);

    uint64_t number_;
    uint64_t started_us_;
    uint64_t charged_until_us_;
    uint32_t tag_ = 0;
    std::array<int, kTimeUses> waits_ = {};
};

// Charges the time of a scope to the request whose work is running, if there is one.
class RequestWait {
 public:
    explicit RequestWait(TimeUse use) : tag_(current_work_class.request), use_(use) {
        if (tag_ != 0) RequestTrace::begin_wait(tag_, use_);
    }
    RequestWait(const RequestWait&) = delete;
    ~RequestWait() {
        if (tag_ != 0) RequestTrace::end_wait(tag_, use_);
    }

 private:
    const uint32_t tag_;
    const TimeUse use_;
};

}  // namespace sandstore
