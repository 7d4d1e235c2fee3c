// What a coordinating node asks of one shard, and the replies. Each travels as the payload of a ShardCall or a
// ShardReply (messages/search.proto). decode() throws corrupt() (search/base/error.h) for bytes that encode() did not
// produce.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/document.h"
#include "search/base/error.h"

namespace sandstore::search {

inline constexpr size_t kWriteRequestBytes = size_t{768} << 10;  // Larger requests hold a single item.
inline constexpr size_t kDocumentBytesMax = size_t{12} << 20;
inline constexpr size_t kShardReplyBytes = size_t{3} << 20;  // A reply ends with the document that passes this size.
inline constexpr int64_t kPrimaryTerm = 1;
inline constexpr int64_t kNoSeqNo = -2;  // In the result of a scripted upsert that has created nothing.

// Wraps every request. A shard that knows only an older version of the index's definition replies with the status
// kNeedsDefinition; the caller then repeats the request with `definition` filled in.
// services/access/needs.cc recognizes kVerify and kExport by the first three bytes of the encoding.
struct ShardRequest {
    enum class Kind : uint8_t {
        kWrite,   // WriteRequest -> WriteReply; in a ShardCall of kind WRITE.
        kGet,     // GetRequest -> GetReply; GET if it is a realtime get, otherwise SEARCH.
        kSearch,  // The bytes of search/phases, both ways; SEARCH.
        kStats,   // Nothing -> ShardStats; LOCAL.
        kFlush,   // Nothing -> nothing; MAINTAIN. Commits this replica's documents to segment files.
        kMerge,   // A varint with the most segments to leave (0: only expunge deletes) -> nothing; MAINTAIN.
        kVerify,  // Nothing -> VerifyReply; MAINTAIN. Reads every block of this replica's segments.
        kExport,  // ExportRequest -> ExportReply; GET.
    };
    std::string encode() const;
    static ShardRequest decode(std::string_view bytes);  // The views point into `bytes`.

    Kind kind = Kind::kSearch;
    uint64_t definition_version = 0;  // 0: any.
    std::string_view definition;      // IndexDefinition::encode(), or empty.
    std::string_view body;
};

// Wraps every reply.
struct ShardResponse {
    enum class Status : uint8_t { kOk, kNeedsDefinition, kFailed };  // kFailed: `body` is Error::encode().
    std::string encode() const;
    static ShardResponse decode(std::string_view bytes);  // The view points into `bytes`.

    Status status = Status::kOk;
    std::string_view body;
};

struct WriteItem {
    enum class Action : uint8_t { kIndex, kCreate, kUpdate, kDelete };
    enum class Versioning : uint8_t { kInternal, kExternal, kExternalGte };

    Action action = Action::kIndex;
    std::string id;
    bool is_id_generated = false;  // By the coordinating node, so no document has it.
    std::string routing;
    Versioning versioning = Versioning::kInternal;
    int64_t version = 0;  // With external versioning.
    std::optional<int64_t> if_seq_no;
    int64_t if_primary_term = 0;  // With if_seq_no.
    bool is_restored = false;     // From a backup: the mapping indexes what it can, and refuses nothing.
    bool wants_source = false;    // Of an update: return the resulting source.
    // The document as the client sent it. For an update, the whole body, of which the shard reads "doc", "upsert",
    // "doc_as_upsert", "detect_noop", "script" and "scripted_upsert" and ignores other keys. The shard checks it.
    std::string body;
};

struct WriteRequest {
    static constexpr size_t kSenderBytes = 12;

    std::string encode() const;
    static WriteRequest decode(std::string_view bytes);

    // Unique: kSenderBytes random bytes that name the sender, and its request counter as 8 big-endian bytes. Older
    // nodes send 16 random bytes. For a minute, any replica answers a repeated request with the first results, or
    // refuses it if it had to forget them (ShardState::summarize_before).
    std::string request_id;
    bool refresh = false;  // Every replica makes all writes so far visible. Valid without items.
    std::vector<WriteItem> items;
};

struct WriteResult {
    enum class Outcome : uint8_t { kCreated, kUpdated, kDeleted, kNotFound, kNoop, kFailed };

    Outcome outcome = Outcome::kFailed;
    int64_t version = 0;
    int64_t seq_no = 0;
    std::optional<Error> error;  // With kFailed.
    std::string source;          // With wants_source.
};

struct WriteReply {
    std::string encode() const;
    static WriteReply decode(std::string_view bytes);

    // For the first so many items. The caller sends the others again, with a new request id.
    std::vector<WriteResult> results;
    // If not empty, the next item has fields that the mapping lacks. This is a mapping, as JSON, with the new fields of
    // the remaining items. The caller merges it into the index's definition before it sends them again.
    std::string mapping_update;
};

struct GetRequest {
    std::string encode() const;
    static GetRequest decode(std::string_view bytes);

    bool realtime = true;  // Otherwise it sees only refreshed documents.
    std::vector<std::string> ids;
};

struct GetReply {
    std::string encode() const;
    static GetReply decode(std::string_view bytes);

    std::vector<std::optional<StoredDocument>> documents;  // For the first so many ids; at least one.
};

// Of one replica. Counters start at zero when the replica starts.
struct ShardStats {
    std::string encode() const;
    static ShardStats decode(std::string_view bytes);

    uint64_t documents = 0;  // As a search sees them.
    uint64_t deleted_documents = 0;
    uint64_t segments = 0;
    uint64_t disk_bytes = 0;
    uint64_t memory_bytes = 0;
    uint64_t next_seq_no = 0;
    uint64_t index_total = 0;
    uint64_t delete_total = 0;
    uint64_t get_total = 0;
    uint64_t search_total = 0;
    uint64_t refresh_total = 0;
    uint64_t flush_total = 0;
    uint64_t merge_total = 0;
};

// Replicas at the same `next_seq_no` must agree on the other fields. Damaged files fail the request instead.
struct VerifyReply {
    std::string encode() const;
    static VerifyReply decode(std::string_view bytes);

    uint64_t next_seq_no = 0;
    uint64_t documents = 0;
    uint64_t hash = 0;  // A sum over the live documents' ids and sequence numbers.
};

// Pages through all documents as of the first request. Later requests must go to the same replica, within a minute of
// each other; otherwise they fail with search_context_missing_exception.
struct ExportRequest {
    std::string encode() const;
    static ExportRequest decode(std::string_view bytes);

    std::string cursor;  // Empty: begin.
};

struct ExportReply {
    std::string encode() const;
    static ExportReply decode(std::string_view bytes);

    std::vector<StoredDocument> documents;
    std::string cursor;  // Empty: this is the last page.
};

}  // namespace sandstore::search
