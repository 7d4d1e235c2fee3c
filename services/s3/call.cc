#include "services/s3/call.h"

#include "runtime/json/strict_json.h"
#include "runtime/request_trace.h"
#include "runtime/text/utf8.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {

Call::Call(Gateway& gateway, HttpExchange& on, std::string id)
    : exchange(on),
      store(gateway.store()),
      options(gateway.options()),
      gateway_(gateway),
      id_(std::move(id)),
      access_(options.keeper.get(), on, "s3", kAuditedNameBytesMax),
      common_headers_(str_cat("Server: Sandstore\r\nx-amz-request-id: ", id_, "\r\n")) {
    outcome_.set_code(pb::STATUS_UNAVAILABLE);  // Until there is an answer.
    access_.patience_us = store.router().world().timeout_us;
    if (access_.trace != nullptr) access_.trace->has_own_id = true;
}

uint64_t Call::version() const {
    if (!request.query.contains("versionId")) return kCurrentVersion;
    const std::string_view id = request.parameter("versionId");
    return bucket ? version_argument_in(bucket->settings, id) : version_argument(id);
}

// --- The body

void Call::expect_body(uint64_t bytes_max, ErrorCode beyond) {
    decoder_.emplace(request.headers, claim_ ? &*claim_ : nullptr, key_);
    body_bytes_left_ = bytes_max;
    beyond_ = beyond;
    if (decoder_->length() > bytes_max)
        fail(beyond, str_cat("The request body must not exceed ", bytes_max, " bytes."),
             error_field("MaxSizeAllowed", bytes_max));
}

Task<std::string> Call::read() {
    while (true) {
        std::string bytes = co_await exchange.read();
        received_bytes_ += bytes.size();
        co_await confirm_rights();
        if (bytes.empty()) {
            decoder_->finish();
            co_return bytes;
        }
        bytes = decoder_->decode(std::move(bytes));
        if (bytes.size() > body_bytes_left_) fail(beyond_, "The request body exceeds the maximum allowed size.");
        body_bytes_left_ -= bytes.size();
        if (!bytes.empty()) co_return bytes;
    }
}

Task<bool> Call::read_into(std::span<char> buffer, const HttpExchange::Processor& process) {
    size_t content_bytes = 0;
    const HttpExchange::Processor decode = [&](std::span<char> bytes) {
        content_bytes = decoder_->decode_in_place(bytes);
        process(bytes.first(content_bytes));
    };
    const size_t bytes = co_await exchange.read_into(buffer, decode);
    received_bytes_ += bytes;
    co_await confirm_rights();
    if (content_bytes > body_bytes_left_) fail(beyond_, "The request body exceeds the maximum allowed size.");
    body_bytes_left_ -= content_bytes;
    co_return bytes != 0;
}

Task<std::string> Call::read_document(uint64_t bytes_max) {
    expect_body(authorize_document(bytes_max), {400, "MaxMessageLengthExceeded"});
    co_await reserve_for_document(&memory, decoder_->length().value_or(body_bytes_left_));
    exchange.set_memory(MemoryUse::kS3Requests, memory.bytes());
    ContentCheck check(request.headers, pb::CHECKSUM_NONE);
    std::string document;
    while (true) {
        const std::string bytes = co_await read();
        if (bytes.empty()) break;
        check.add(bytes);
        document += bytes;
    }
    check.finish(trailers());
    if (bucket && settings_reading.level != pb::CONSISTENCY_ONE)
        bucket = co_await store.buckets().renew(bucket);  // Its policy, however long this took.
    co_return document;
}

// --- The answer

void Call::add_header(std::string_view name, const TextPiece& value) {
    headers_.append(name).append(": ").append(value.text()).append("\r\n");
}

void Call::add_version(uint64_t version, std::string_view imported_id) {
    if (version > kNullVersion || (version == kNullVersion && bucket->settings.versioning() != pb::VERSIONING_OFF)) {
        add_header("x-amz-version-id", imported_id.empty() ? id_text(version) : std::string(imported_id));
    }
}

Task<> Call::answer(int code, uint64_t length, Payload first) {
    constexpr int kFirstError = 400;
    code_ = code == kOk ? success_code : code;
    tell_consistency();
    if (code < kFirstError && (request.method == "GET" || request.method == "HEAD")) isolate_content();
    if (code < kFirstError) outcome_.Clear();
    if (request.method != "HEAD") sent_bytes_ = length;
    return exchange.answer(code_, common_headers_ += headers_, length, std::move(first));
}

// Nothing may precede the XML declaration, so it is sent before the blanks.
Task<> Call::keep_waiting() {
    // The AWS SDK for C++ aborts a transfer that averages less than one byte per second.
    constexpr std::string_view kBlanks = "                ";
    if (std::exchange(is_waiting_, true)) co_return co_await exchange.send_streamed(kBlanks, false);
    add_header("Content-Type", "application/xml");
    tell_consistency();
    co_await exchange.begin_stream(common_headers_ + headers_);
    co_await exchange.send_streamed("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n", false);
}

Task<> Call::begin_event_stream() {
    code_ = kOk;
    outcome_.Clear();
    exchange.set_open_ended();
    add_headers("Content-Type: text/event-stream\r\nCache-Control: no-cache\r\nX-Accel-Buffering: no\r\n");
    return exchange.begin_stream(common_headers_ + headers_);
}

Task<> Call::answer_document(std::string text, std::string_view type, int code) {
    if (std::exchange(is_waiting_, false)) {
        code_ = code;  // Metrics and the audit log record the outcome, not the early 200.
        if (code == kOk) outcome_.Clear();
        sent_bytes_ = text.size();
        return exchange.send_streamed(std::string_view(text).substr(text.find('\n') + 1), true);
    }
    add_header("Content-Type", type);
    const size_t length = text.size();
    return answer(code, length, Payload(std::move(text)));
}

// In the middle of a body there is nothing but to stop short.
Task<> Call::refuse(const Error& error) {
    outcome_ = outcome_of(error);
    code_ = error.code.http;
    if (access_.trace != nullptr) {
        access_.trace->record.error = error.code.name;
        std::string& why = access_.trace->record.message;
        why = why.empty() ? error.what() : str_cat(error.what(), " (", why, ")");
    }
    if (exchange.is_answered() && !is_waiting_) co_return;
    allow_origin();
    const auto readable = [](const std::string& text) {
        const bool is_plain =
            is_utf8(text) && std::ranges::none_of(text, [](unsigned char c) { return c < ' ' && c != '\n'; });
        return is_plain ? text : url_encode(text, true);
    };
    if (exchange.console_caller() != nullptr && !is_waiting_) {
        Json::Value json;
        json["error"] = readable(error.what());
        json["code"] = std::string(error.code.name);
        headers_ = error.headers;
        co_return co_await answer_document(json_line(json) + "\n", "application/json", error.code.http);
    }
    XmlWriter xml("Error");
    xml.add("Code", error.code.name).add("Message", readable(error.what()));
    xml.add_raw(error_fields(error, request, bucket != nullptr));
    xml.add("Resource", readable(request.path))
        .add("RequestId", id_)
        .add("HostId", store.router().world().dispatcher.node_id());
    headers_ = error.headers;
    // SDKs find a bucket's region with an anonymous HeadBucket.
    if (bucket && operation == "HeadBucket") add_header("x-amz-bucket-region", options.region);
    co_await answer_document(xml.finish(), "application/xml", error.code.http);
}

pb::Status outcome_of(const Error& error) {
    constexpr int kInsufficientStorage = 507;
    pb::StatusCode code = error.code.http >= kInternalError.http ? pb::STATUS_UNAVAILABLE : pb::STATUS_EINVAL;
    if (error.code.http == kAccessDenied.http) code = pb::STATUS_EACCES;
    if (error.code.http == kNoSuchKey.http) code = pb::STATUS_ENOENT;
    if (error.code.http == kInsufficientStorage) code = pb::STATUS_ENOSPC;
    if (error.code == kNotImplemented) code = pb::STATUS_EOPNOTSUPP;
    return make_status(code, error.code.name);
}

}  // namespace sandstore::s3
