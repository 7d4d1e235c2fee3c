// One request on its way through the gateway: what is known of it so far, and what every operation does with it.
// Whatever fails throws Error. Its end, however it comes, is told to the limits and the audit log.
#pragma once

#include "services/http/request_access.h"
#include "services/objects/file_version.h"
#include "services/s3/authorization.h"
#include "services/s3/gateway.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/body_decoder.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

inline constexpr int kOk = 200, kNoContent = 204;
inline constexpr uint64_t kDocumentBytesMax = 64 << 10;
inline constexpr uint64_t kListBytesMax = 4 << 20;  // Of one that names keys or parts.

// Anyone can cause a line in the audit log, so the client must not choose its length. A percent-encoded key fits.
inline constexpr size_t kAuditedNameBytesMax = 3200;

// Headers that policies may ask for. An upload keeps them, since clients send them only when they create it.
inline constexpr std::string_view kFactsOfNewObjects[] = {"x-amz-acl",
                                                          "x-amz-tagging",
                                                          "x-amz-storage-class",
                                                          "x-amz-server-side-encryption",
                                                          "x-amz-server-side-encryption-customer-algorithm",
                                                          "x-amz-object-lock-mode",
                                                          "x-amz-object-lock-legal-hold",
                                                          "x-amz-object-lock-retain-until-date"};

class Call {
 public:
    Call(Gateway& gateway, HttpExchange& on, std::string id);
    Call(const Call&) = delete;
    ~Call();

    HttpExchange& exchange;
    ObjectStore& store;
    const GatewayOptions& options;
    MemoryReservation memory{MemoryUse::kS3Requests};  // For documents, in the request or in the response.
    Request request;
    std::string_view operation = "Unknown";
    BucketPointer bucket;                 // Of the request, where it names one that has to be there.
    pb::ObjectVersion object;             // Likewise, for operations on a version.
    std::optional<FileLease> file_lease;  // On the file that it reads from a directory bucket.

    Gateway& gateway() const { return gateway_; }
    uint64_t version() const;  // That the request names.
    uint64_t wall_us() const { return store.router().wall_us(); }

    // --- Who it is, and what they may do (call_rights.cc)
    Task<> log_in(std::optional<Claim> claim);         // Once more by a form.
    const std::string& user() const { return user_; }  // Empty: anonymous.
    bool is_private() const;                           // Nobody on the way can listen.
    bool is_signed_in_header() const { return claim_ && claim_->place == "REST-HEADER"; }
    // A permission that this grants is checked again whenever the request commits or reads through `bucket`.
    bool has_right(std::string_view action, const Bucket* in, std::string_view key,
                   const pb::ObjectVersion* existing = nullptr);
    // As has_right() on `object`, for a response header that is left out without the permission.
    bool may_show(std::string_view action) const;
    bool may_show(std::string_view action, const pb::ObjectEntry& listed) const;
    void forget_rights(const std::string& key) { authorization_->forget(key); }  // The request is done with the key.
    bool ignores_acls() const { return authorization_->ignores_acls() || (bucket && follows_minio(*bucket)); }
    // HeadBucket with kDirectoryHeader needs no s3:ListBucket on a directory bucket where the caller may use some key.
    bool may_identify_bucket() const;
    // Where Gateway::acts_as_minio(), ListBuckets needs no permission, but shows only what may_see() allows.
    bool may_list_some_buckets() const;
    bool may_see(const Bucket& listed) const;
    [[noreturn]] void deny() const;              // The one that was asked for last.
    void demand_right(std::string_view action);  // On what the request names.
    // A version that is there and no marker, if they may do this with it. Who may not list is not told what is missing.
    Task<pb::ObjectVersion> open(BucketPointer in, std::string key, uint64_t version, std::string_view action,
                                 bool with_data, std::optional<pb::PartSelection> parts = std::nullopt);
    bool bypasses_governance(std::string_view key);
    bool may_learn_absence(const Bucket& in, std::string_view key);  // Whether a missing key is 404 and not 403.
    FileCaller file_caller(bool writes) const { return authorization_->file_caller(writes); }
    Task<> confirm_rights() { return authorization_->confirm(""); }  // The second check, where there is no bucket.
    uint64_t user_epoch() const;  // To be stored with user() (services/access/user_epochs.h).
    Task<> renew_users();         // Before bind_policy_users(), which root needs a current directory for too.
    void bind_policy_users(pb::Bucket* settings) const;  // After its policy was replaced.
    // Writes a line for one key of many. `version` is the id that the request names, or empty.
    void audit_key(std::string_view key, std::string_view version, std::string_view action, const Error* failure);

    // Whether Signature Version 4 covers the path with spaces for its plus signs. Nothing: there is no such signature.
    std::optional<bool> signs_plus_as_space() const;

    // --- How many copies take part (call_consistency.cc)
    Reading reading;                                      // Of objects,
    Reading settings_reading;                             // and of buckets.
    Task<> find_bucket(bool is_needed, bool only_reads);  // Sets these, and `bucket`.
    void begin_writing();                                 // For an operation that does, though it might only have read.
    pb::Acknowledge acknowledge() const;

    // --- The body
    void expect_body(uint64_t bytes_max, ErrorCode beyond);
    uint64_t announced_body_bytes() const { return decoder_->length().value_or(0); }
    Task<std::string> read();  // The next bytes; none when it is complete and proven.
    // For a body over BodyDecoder::kDecodedOnLoopBytesMax: reads into `buffer`, and passes the content at its front to
    // `process` (HttpExchange::read_into). Returns false at the end. read() still has to prove the body.
    Task<bool> read_into(std::span<char> buffer, const HttpExchange::Processor& process);
    const Fields& trailers() const { return decoder_->trailers(); }
    Task<std::string> read_document(uint64_t bytes_max = kDocumentBytesMax);  // All of it, checksums compared.

    // --- Browsers (call_browsers.cc)
    bool admit_console();  // Whether the web console sent the request. If so, adds CORS headers for it.
    void allow_origin();   // Adds the headers of the bucket's CORS rules, for errors too.
    bool is_from_foreign_page() const;
    Task<> check_origin();  // Refuses what such a page must not do. Needs `bucket`, if the request has one.

    // From now on the bodies of request and response move within the caller's byte limits.
    void pace_transfers() { access_.pace("s3"); }

    // --- The answer
    bool is_sandboxed = true;  // False for a website under a host name of its own.
    int success_code = kOk;    // Replaces 200, for a website's error document.
    void add_header(std::string_view name, const TextPiece& value);
    void add_headers(std::string_view lines) { headers_ += lines; }
    void clear_headers() { headers_.clear(); }
    // Where the bucket has versions. `imported_id` is that of the version, or empty.
    void add_version(uint64_t version, std::string_view imported_id);
    Task<> answer(int code) { return answer(code, 0, Payload()); }
    Task<> answer(int code, uint64_t length, Payload first);
    Task<> answer_document(std::string text, std::string_view type = "application/xml", int code = kOk);
    // Sends an early 200, or more blanks after it (long_operation.h). A document or an error then ends that body.
    Task<> keep_waiting();
    Task<> begin_event_stream();  // A 200 whose body, sent through `exchange`, lasts until the client leaves.
    Task<> refuse(const Error& error);

    int code() const { return code_; }
    uint64_t received_bytes() const { return received_bytes_; }
    uint64_t sent_bytes() const { return sent_bytes_; }

 private:
    void isolate_content();
    void describe_in(AuditEvent* event);
    Authorization::Permission permission_for(std::string_view action, std::string resource,
                                             const pb::ObjectVersion* existing) const;
    uint64_t authorize_document(uint64_t bytes_max);
    void tell_consistency();
    void demand_partner() const;

    Gateway& gateway_;
    const std::string id_;
    RequestAccess access_;
    Guest& guest_ = access_.guest;
    Pass& pass_ = access_.pass.emplace();  // Its event names the permission that was asked for last.
    pb::Status& outcome_ = access_.outcome;
    const std::shared_ptr<Authorization> authorization_ = std::make_shared<Authorization>(gateway_, guest_);
    bool has_demanded_right_ = false;
    std::optional<Claim> claim_;
    std::shared_ptr<SigningKey> key_;
    std::string user_;
    pb::Consistency asked_ = pb::CONSISTENCY_DEFAULT;
    std::string lost_partner_;
    std::optional<BodyDecoder> decoder_;
    uint64_t body_bytes_left_ = 0;
    ErrorCode beyond_ = kEntityTooLarge;
    std::string common_headers_;  // Of errors too.
    std::string headers_;
    bool is_from_console_ = false;
    bool has_cors_headers_ = false;
    int code_ = 0;
    bool is_waiting_ = false;  // Since an early 200.
    uint64_t received_bytes_ = 0;
    uint64_t sent_bytes_ = 0;
};

pb::Status outcome_of(const Error& error);  // As the audit log has it.

}  // namespace sandstore::s3
