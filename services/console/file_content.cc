// Streamed uploads and downloads of files, with the memory budget of the S3 gateway's transfers.
//
// Opening and publishing are done in the caller's name, so the state machine checks their permissions. The bytes in
// between are moved by inode, in the node's own name.
#include <algorithm>

#include "actors/fs/limits.h"
#include "net/http/http_words.h"
#include "services/console/conditions.h"
#include "services/console/file_privileges.h"
#include "services/console/handlers.h"
#include "services/objects/file_version.h"
#include "services/s3/protocol/byte_range.h"

namespace sandstore::console {
namespace {

constexpr uint64_t kRecheckEveryUs = 1'000'000;  // File modes, during a download. Identities are checked at each piece.

Task<Message> ask_lease(Call& call, const std::string& path, bool is_upload) {
    Message request;
    pb::LeaseFile& lease = *request->mutable_mutation()->mutable_lease_file();
    lease.mutable_at()->set_path(path);
    lease.set_upload(is_upload);
    return call.ask(std::move(request));
}

Need file_need(const char* action) {
    Need need;
    need.rights.push_back({action});
    return need;
}

std::string file_etag(const pb::Attributes& attributes, uint64_t content) {
    return str_cat('"', attributes.inode(), "-", content, "-", attributes.change_time_us(), '"');
}

// --- Downloads

struct OpenFile {
    pb::Attributes attributes;
    uint64_t content = 0;
    std::optional<s3::FileLease> lease;
};

// Without a lease, for example on a full disk, the download fails only if the file is replaced during it.
Task<> try_to_lease(Call& call, const std::string& path, OpenFile* file) {
    try {
        const Message reply = co_await ask_lease(call, path, false);
        file->attributes = reply->mutation_result().attributes();
        file->content = reply->mutation_result().content();
        if (const uint64_t id = reply->mutation_result().lease_id(); id != 0)
            file->lease.emplace(call.api.gateway.store(), id);
    } catch (const cluster::Error& error) {
        if (error.code.http < 500 && error.code.name != "EBUSY") throw;
    }
}

Task<Payload> read_piece(cluster::Router& router, const OpenFile& file, uint64_t offset, uint64_t length) {
    if (length == 0) co_return Payload();
    Message request;
    pb::ClientRead& read = *request->mutable_client_read();
    read.mutable_at()->set_inode(file.attributes.inode());
    read.set_content(file.content);
    read.set_offset(offset);
    read.set_length(length);
    Message reply = co_await router.ask_group(pb::Group::default_instance(), std::move(request));
    demand_ok(cluster::status_of(reply));
    if (reply.payload.size() != length || reply->client_read_reply().content() != file.content)
        fail(cluster::kUnavailable, "the file was truncated or replaced during the download; try again");
    co_return std::move(reply.payload);
}

// Sets Call::code, and returns the response's headers.
std::string describe_download(Call& call, const std::string& path, const OpenFile& file, s3::ByteRange* range) {
    const pb::Attributes& attributes = file.attributes;
    const std::string etag = file_etag(attributes, file.content);
    const std::string_view wanted = call.header("if-match"), known = call.header("if-range");
    if (!wanted.empty() && wanted != "*" && wanted.find(etag) == std::string_view::npos)
        fail(s3::kPreconditionFailed, "the file has changed");
    const std::optional<s3::ByteRange> asked =
        known.empty() || known == etag ? s3::byte_range_in(call.header("range"), attributes.size()) : std::nullopt;
    *range = asked.value_or(s3::ByteRange{0, attributes.size()});
    const Presentation shown = presentation_of(path, call.flag("inline"));
    std::string headers =
        str_cat("Content-Type: ", shown.type, "\r\nContent-Disposition: ", shown.disposition, "\r\nETag: ", etag,
                "\r\nLast-Modified: ", http_date(attributes.modify_time_us()), "\r\nAccept-Ranges: bytes\r\n");
    if (!asked) return headers;
    call.code = 206;
    return str_cat(headers, "Content-Range: bytes ", range->offset, "-", range->offset + range->length - 1, "/",
                   attributes.size(), "\r\n");
}

// --- Uploads

Task<> write_piece(s3::ObjectStore& store, uint64_t inode, uint64_t offset, std::string bytes,
                   s3::WriteMemory::Grant grant) {
    // A coroutine's parameters live until its task is destroyed, which a slow client can delay.
    const s3::WriteMemory::Grant held = std::move(grant);
    const s3::WriteMemory::Grant storing = store.write_memory().note_storing(held);
    const Semaphore::Permit turn = co_await store.write_memory().turn_to_store(held);
    Message request;
    request->mutable_client_write()->mutable_at()->set_inode(inode);
    request->mutable_client_write()->set_offset(offset);
    request.payload = Payload(std::move(bytes));
    const Message reply = co_await store.router().ask_group(pb::Group::default_instance(), std::move(request));
    demand_ok(cluster::status_of(reply));
}

// Receives one piece while the previous one is stored.
Task<> store_body(Call& call, uint64_t inode) {
    s3::ObjectStore& store = call.api.gateway.store();
    const uint64_t announced = call.exchange.head().content_length.value_or(UINT64_MAX);
    const Need need = file_need("fs:Write");
    MemoryReservation memory(MemoryUse::kTransfers);
    if (announced > s3::kSmallTransferBytes) co_await s3::reserve_or_slow_down(&memory, s3::WriteMemory::kUploadBytes);
    std::optional<Task<>> storing;
    std::string received;
    bool is_complete = false;
    for (uint64_t offset = 0; !is_complete;) {
        const size_t chunk_bytes = std::min<uint64_t>(store.write_memory().chunk_bytes(), announced - offset);
        s3::WriteMemory::Grant grant;
        size_t length = s3::WriteMemory::kFreeBytes;
        std::string piece;
        while (piece.size() < length && !is_complete) {
            if (received.empty()) received = co_await call.exchange.read();
            is_complete = received.empty();
            const size_t taken = std::min(received.size(), length - piece.size());
            piece.reserve(length);
            piece.append(received, 0, taken);
            received.erase(0, taken);
            if (piece.size() < length || length >= chunk_bytes) continue;
            const bool has_grown = co_await store.write_memory().grow_to_fill(&grant, chunk_bytes, offset + length);
            if (has_grown) length = grant.bytes();
        }
        co_await call.authorize(need);
        if (storing) co_await *storing;
        storing.reset();
        if (piece.empty()) break;
        const uint64_t at = std::exchange(offset, offset + piece.size());
        storing.emplace(write_piece(store, inode, at, std::move(piece), std::move(grant)));
    }
    if (storing) co_await *storing;
}

[[noreturn]] void fail_as_existing() {
    fail(s3::kPreconditionFailed, "the file already exists");
}

Task<> demand_absent(Call& call, const std::string& path) {
    Message request;
    request->mutable_query()->mutable_stat()->mutable_at()->set_path(path);
    const Message reply = co_await call.ask(std::move(request), pb::STATUS_ENOENT);
    if (cluster::status_of(reply).code() == pb::STATUS_OK) fail_as_existing();
}

// Returns the condition under which the file is still the one that If-Match names.
Task<pb::FileCondition> demand_unchanged(Call& call, const std::string& path) {
    const std::string_view wanted = call.header("if-match");
    if (wanted != "*" && std::ranges::count(wanted, '-') < 2)
        fail(cluster::kInvalidArgument, "If-Match must be * or the ETag of a download; nothing was changed");
    const Message opened = co_await open_file(call, path, pb::STATUS_ENOENT);
    const pb::QueryResult& file = opened->query_result();
    if (cluster::status_of(opened).code() != pb::STATUS_OK ||
        (wanted != "*" && wanted.find(file_etag(file.attributes(), file.content())) == std::string_view::npos)) {
        fail(s3::kPreconditionFailed, "the file has changed");
    }
    pb::FileCondition condition;
    condition.set_inode(file.attributes().inode());
    if (wanted != "*") condition.set_change_time_us(file.attributes().change_time_us());
    co_return condition;
}

// Below feature level 14 publishing has no exclusive mode, so an empty file claims the name. Returns its inode.
Task<uint64_t> claim_name(Call& call, const std::string& path) {
    Message request;
    pb::CreateFile& create = *request->mutable_mutation()->mutable_create_file();
    create.mutable_at()->set_path(path);
    create.set_mode(kFileModeDefault);
    create.set_exclusive(true);
    const Message reply = co_await call.ask(std::move(request), pb::STATUS_EEXIST);
    if (cluster::status_of(reply).code() != pb::STATUS_OK) fail_as_existing();
    co_return reply->mutation_result().attributes().inode();
}

Task<> release_name(cluster::Router& router, const std::string& path, uint64_t inode) {
    Message request;
    request->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(path);
    request->mutable_mutation()->mutable_remove_file()->set_inode(inode);
    co_await router.ask_group(pb::Group::default_instance(), std::move(request));
}

// The file is looked up in the node's name, because the caller may have the permission to write but not to read.
Task<> drop_privileges_of_old_content(Call& call, const std::string& path, pb::FileCondition* condition) {
    Message question;
    question->mutable_query()->mutable_stat()->mutable_at()->set_path(path);
    const Message old = co_await call.router.ask_group(pb::Group::default_instance(), std::move(question));
    if (cluster::status_of(old).code() == pb::STATUS_ENOENT) co_return;
    demand_ok(cluster::status_of(old));
    co_await drop_privileges(call, old->query_result().attributes(), true, condition);
}

Task<> publish(Call& call, const std::string& path, uint64_t lease_id, std::optional<pb::FileCondition> condition) {
    uint64_t claimed = 0;
    Message request;
    if (condition) {
        const bool is_added = co_await add_condition(call, *condition, &request);
        if (!is_added && condition->inode() == 0) claimed = co_await claim_name(call, path);
    }
    request->mutable_mutation()->mutable_publish_file()->set_lease_id(lease_id);
    request->mutable_mutation()->mutable_publish_file()->mutable_at()->set_path(path);
    std::optional<cluster::Error> failure;
    try {
        const Message reply = co_await ask_conditionally(call, std::move(request));
        call.result =
            entry_json(std::string_view(path).substr(path.rfind('/') + 1), reply->mutation_result().attributes());
    } catch (const cluster::Error& error) {
        failure = error;
    }
    if (!failure) co_return;
    // After a 503 the file may have its content.
    if (claimed != 0 && failure->code.http != cluster::kUnavailable.http)
        co_await release_name(call.router, path, claimed);
    fail(failure->code, failure->what(), "", failure->headers);
}

}  // namespace

Task<Message> open_file(Call& call, std::string path, pb::StatusCode tolerated) {
    Message request;
    pb::ReadExtents& read = *request->mutable_query()->mutable_read_extents();
    read.mutable_at()->set_path(std::move(path));
    read.set_length(1);
    return call.ask(std::move(request), tolerated);
}

Task<> download_file(Call& call) {
    const std::string path = checked_path(call, call.required("path"));
    s3::Transfer transfer(call.api.gateway.store());
    const Message opened = co_await open_file(call, path);
    OpenFile file{opened->query_result().attributes(), opened->query_result().content(), std::nullopt};
    s3::ByteRange left;
    std::string headers = describe_download(call, path, file, &left);
    if (call.method() == "HEAD") co_return co_await call.exchange.answer(call.code, headers, left.length, Payload());
    co_await transfer.admit(left.length);
    uint64_t length = transfer.next_piece_bytes(left.length);
    if (left.length > length) {
        co_await try_to_lease(call, path, &file);
        call.code = 200;
        headers = describe_download(call, path, file, &left);
    }
    const uint64_t total = left.length;
    const auto read_next = [&] {
        length = left.length == total ? std::min(length, total) : transfer.next_piece_bytes(left.length);
        left.length -= length;
        return transfer.fetch(read_piece(call.router, file, std::exchange(left.offset, left.offset + length), length),
                              length);
    };
    const Need need = file_need("fs:Read");
    std::optional<Task<Payload>> ahead(read_next());
    // The first piece comes before the headers, so that a file that cannot be read at all is an error.
    for (uint64_t checked_us = call.router.now_us(); ahead;) {
        Payload piece = co_await *ahead;
        ahead.reset();
        if (left.length != 0) ahead.emplace(read_next());
        co_await call.authorize(need);
        if (call.keeper != nullptr && call.router.now_us() - checked_us >= kRecheckEveryUs) {
            co_await open_file(call, path, pb::STATUS_ENOENT);
            checked_us = call.router.now_us();
        }
        call.exchange.set_memory(MemoryUse::kTransfers, transfer.reserved_bytes());
        if (call.exchange.is_answered()) {
            co_await call.exchange.send(std::move(piece));
        } else {
            co_await call.exchange.answer(call.code, headers, total, std::move(piece));
        }
    }
}

Task<> upload_file(Call& call) {
    const std::string path = checked_path(call, call.required("path"));
    const RequestHead& head = call.exchange.head();
    if (!head.content_length && !head.chunked)
        fail(s3::kMissingContentLength, "an upload requires a Content-Length header or chunked encoding");
    const bool is_exclusive = head.headers.contains("if-none-match");
    const bool is_conditional = head.headers.contains("if-match");
    if (is_conditional) co_await demand_unchanged(call, path);
    if (call.flag("parents")) co_await make_parents(call, path);
    const Message leased = co_await ask_lease(call, path, true);
    const uint64_t lease_id = leased->mutation_result().lease_id();
    s3::FileLease lease(call.api.gateway.store(), lease_id);  // Its end discards an unpublished upload.
    if (is_exclusive) co_await demand_absent(call, path);
    co_await store_body(call, leased->mutation_result().attributes().inode());
    std::optional<pb::FileCondition> condition;
    if (is_conditional) condition = co_await demand_unchanged(call, path);
    if (is_exclusive) condition.emplace();
    if (!is_exclusive) co_await drop_privileges_of_old_content(call, path, condition ? &*condition : nullptr);
    co_await publish(call, path, lease_id, std::move(condition));
    lease.note_published();
}

}  // namespace sandstore::console
