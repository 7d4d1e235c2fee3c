// One request to the search API: its caller, parameters, body and response. Destroying it writes the audit record and
// settles the rate limits, however the request ended. Functions throw Error; those that wait also ConnectionLost.
// A handler can be destroyed at any co_await, when the node stops.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/node_memory.h"
#include "runtime/task.h"
#include "search/base/error.h"
#include "search/base/json.h"
#include "services/search/core/errors.h"
#include "services/search/core/route.h"
#include "services/search/core/shard_client.h"

namespace sandstore {
class Gatekeeper;
class HttpExchange;
struct Guest;
namespace s3 {
class ObjectStore;
}
}  // namespace sandstore

namespace sandstore::search {

class CallAccess;
class Catalog;
class Embeddings;
class Metadata;
class RequestBody;
class SourcePermissions;
class TaskManager;
class WorkerPool;
struct AttachedSource;

// What the calls of one gateway share.
struct Shared {
    cluster::Router& router;  // Its world() has the dispatcher, the clocks, sleep() and random().
    s3::ObjectStore& objects;
    Catalog& catalog;
    ShardClient& shards;
    WorkerPool& pool;
    Gatekeeper* keeper;  // Null: the cluster has no authentication.
    uint64_t buffered_bytes_max;
    uint64_t buffered_bytes = 0;  // Of request bodies and of responses that are being built or sent.
    TaskManager* tasks = nullptr;
    SourcePermissions* sources = nullptr;
    Embeddings* embeddings = nullptr;  // Null: the node has no embeddings server.
};

// Who made a request, for work that continues without its connection. It has no secret, and may be stored.
struct Caller {
    std::string user;         // Empty without authentication.
    uint64_t user_epoch = 0;  // Tells the user from earlier ones of the same name.
    std::string access_key;
    std::string remote;  // The client's address, for the conditions of policies.
    bool is_secure = false;
};

class Call {
 public:
    static constexpr size_t kBodyBytesMax = size_t{100} << 20;  // After decompression.
    static constexpr size_t kInlineBytesMax = 32 << 10;         // Parse or render more than this on the WorkerPool.
    static constexpr size_t kCopiesOfHeldBytes = 3;             // The text, its parsed form and what is made of that.
    using Values = std::vector<std::pair<std::string, std::string>>;

    Call(Shared& gateway, HttpExchange& connection, uint64_t number);
    // For background work with the current permissions of `caller`: it has no body and sends no response. `route` gives
    // the name and the action of its audit record, and `id` the request id. `route` must outlive it.
    Call(Shared& gateway, const Caller& caller, const Route& route, std::string_view id, Values parameters);
    Call(const Call&) = delete;
    ~Call();

    // --- The request. Names and values are percent-decoded.
    std::string_view method() const;
    const std::string& path() const { return path_; }
    const std::string& path_value(std::string_view placeholder) const;  // Empty if the path has no such {placeholder}.
    const Values& parameters() const { return parameters_; }
    const std::string* parameter(std::string_view name) const;  // Null if absent.
    std::string text_parameter(std::string_view name, std::string_view otherwise = "") const;
    // These throw 400 for a malformed value. A boolean without a value, as in `?v`, is true.
    bool bool_parameter(std::string_view name, bool otherwise) const;
    std::optional<int64_t> int_parameter(std::string_view name) const;
    int64_t duration_parameter_ms(std::string_view name, int64_t otherwise_ms) const;
    std::vector<std::string> list_parameter(std::string_view name) const;  // Separated by commas.
    std::string_view header(std::string_view lower_case_name) const;       // Empty if absent.
    uint64_t elapsed_ms() const;                                           // For "took".

    // --- The body, decompressed. Use one of these. They throw 413 beyond kBodyBytesMax, and 429 as hold() does.
    Task<Json> json_body();           // Null if there is no body.
    Task<Json> required_json_body();  // Throws 400 if there is none.
    Task<std::string> text_body();
    // The next lines, each with its newline; only the body's last line may lack one. Empty: the body has ended.
    Task<std::string> read_lines();

    // --- Authorization. `index` is the name of a concrete index, never that of an alias or a pattern.
    bool may(Permission permission, std::string_view index = "") const;
    // Throws security_exception (403). The audit record names the index.
    void authorize(Permission permission, std::string_view index = "");
    // The same against current permissions, for use before a change or after a long wait. Also throws 401 and 503, and
    // ConnectionLost if the request is over a second old and its client has gone.
    Task<> reauthorize(Permission permission, std::string index = "");
    // An attached index may be read only by a user who may read all of its source. The result is valid only briefly,
    // so call this before reading documents and again afterwards. reauthorize(kRead) includes it. Throws 401, 403, 503.
    Task<> authorize_source(const IndexDefinition& index);
    Task<> authorize_source(const AttachedSource& source);  // For an index that is yet to be attached.
    // Decides the same for the indices in `expression`, so that may(kRead) and authorize(kRead) know the result and
    // wildcards can leave them out.
    Task<> inspect_sources(const Metadata& metadata, std::string_view expression);
    // Requests whose route has kWrite, kManageIndex or kManageCluster are audited. This adds a name to the record's
    // subject, such as that of a template.
    void audit(std::string_view subject);
    std::string user() const;  // Empty without authentication.
    Caller caller() const;
    const Guest& guest() const;
    // Of background work: sets the outcome in its audit record. Null stands for success.
    void set_outcome(const Error* failure);

    // --- The response: one of these, once. They apply `filter_path`, `pretty` and gzip.
    Task<> respond(Json body, int status = 200);
    Task<> respond_rendered(std::string json, int status = 200);  // `json` is valid and compact.
    Task<> respond_text(std::string text, int status = 200);      // text/plain, as for _cat and HEAD.
    void add_header(std::string_view name, std::string_view value);

    // Counts `bytes` against the node's limit on buffered bytes, until release() or the end of the call. Throws 429.
    void hold(size_t bytes);
    void release(size_t bytes);
    // Runs `work`, which handles about `bytes`: at once up to kInlineBytesMax, and otherwise on the WorkerPool.
    Task<> compute(size_t bytes, std::function<void()> work);
    void demand_client() const;  // For long waits: throws ConnectionLost if the client has gone.
    // Gives a failed item of a batch a record in the request log. `id` is empty if the item is about a whole index.
    void note_refused_item(std::string_view index, std::string_view id, const Error& error);
    std::string address_for_client(const std::string& address) const;  // As HttpExchange's.

    Shared& shared;

 private:
    friend class Gateway;

    // The Gateway's steps, in this order.
    void parse_target();
    Task<> authenticate();
    Task<> admit(const Route& route, Values path_values);
    Task<std::optional<std::string>> open_body();  // Returns why its Content-Type is not acceptable.
    Task<> refuse(const Error& error);
    Task<> refuse_plainly(int status, const std::string& message);  // With a string as "error".

    void check_parameters() const;
    Task<> await_memory(size_t bytes);  // Waits briefly until hold() would accept them.
    Task<std::string> read_piece();
    Task<> compress_and_send(std::string bytes, std::string_view content_type, int status);
    Task<> send(std::string bytes, std::string_view content_type, int status, bool is_gzipped);
    bool is_pretty() const;

    HttpExchange* const exchange_;  // Null for background work.
    const uint64_t since_us_;
    const std::unique_ptr<CallAccess> access_;
    const Route* route_ = nullptr;
    std::string path_;
    std::vector<std::string> segments_;  // Of the path.
    Values path_values_;
    Values parameters_;
    std::unique_ptr<RequestBody> body_;  // Null: the request has none.
    std::string unread_;                 // Of the body: read from the connection, but not yet by the handler.
    std::string headers_;                // Of the response.
    size_t held_bytes_ = 0;
    MemoryReservation memory_{MemoryUse::kSearchRequests};
    size_t sent_bytes_ = 0;
    bool is_refused_ = false;
    int status_ = 0;  // Of the response, once it is being sent.
};

}  // namespace sandstore::search
