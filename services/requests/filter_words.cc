#include "services/requests/filter_words.h"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/text.h"
#include "runtime/text/edit_distance.h"
#include "services/http/known_operations.h"
#include "services/http/route_table.h"

namespace sandstore::requests {
namespace {

constexpr size_t kLearnedWordsMax = 1024;
constexpr size_t kFilterWordBytesMax = 64;
constexpr size_t kSuggestedEditsMax = 3;

// Of S3, STS, the REST API and gRPC.
constexpr std::string_view kErrorCodes =
    "Aborted AccessControlListNotSupported AccessDenied AccessForbidden AlreadyExists AuthorizationHeaderMalformed "
    "AuthorizationQueryParametersError BadDigest BadRequest BucketAlreadyOwnedByYou BucketDirectoryMissing "
    "BucketIsReplicated BucketNotEmpty Canceled Conflict DataLoss DeadlineExceeded EntityTooLarge EntityTooSmall "
    "ExpiredToken ExpiredTokenException FailedPrecondition FeedConflict IDPCommunicationError IncompleteBody "
    "InsufficientStorage Internal InternalError Interrupted InvalidAccessKeyId InvalidAction InvalidArgument "
    "InvalidBucketAclWithObjectOwnership InvalidBucketName InvalidBucketState InvalidClientTokenId InvalidDigest "
    "InvalidIdentityToken InvalidLocationConstraint InvalidObjectName InvalidPart InvalidPartNumber InvalidPartOrder "
    "InvalidPolicyDocument InvalidRange InvalidRedirectLocation InvalidRequest InvalidStorageClass InvalidTag "
    "InvalidToken InvalidURI KeyTooLongError KeysInSeveralRanges MalformedPOSTRequest MalformedPolicy "
    "MalformedPolicyDocument MalformedTrailerError MalformedXML MaxMessageLengthExceeded "
    "MaxPostPreDataLengthExceededError MetadataTooLarge MethodNotAllowed MisdirectedRequest "
    "MissingAuthenticationToken MissingContentLength NoSuchBucket NoSuchBucketPolicy NoSuchCORSConfiguration "
    "NoSuchFeed NoSuchKey NoSuchLifecycleConfiguration NoSuchObjectLockConfiguration NoSuchTable NoSuchTagSet "
    "NoSuchUpload NoSuchVersion NoSuchWebsiteConfiguration NotFound NotImplemented ObjectChanged OperationAborted "
    "OutOfRange PackedPolicyTooLarge PathConflict PermissionDenied PreconditionFailed QuotaExceeded "
    "ReplicationConfigurationNotFoundError RequestTimeTooSkewed RequestTimeout ResourceExhausted ServiceUnavailable "
    "SignatureDoesNotMatch SlowDown Throttling Unauthenticated Unauthorized Unavailable UnexpectedContent "
    "Unimplemented Unknown ValidationError XAmzContentSHA256Mismatch";
// Of the search API, without "_exception".
constexpr std::string_view kSearchErrorTypes =
    "action_request_validation aggregation_execution aggregation_initialization aliases_not_found already_closed "
    "arithmetic array_store circuit_breaking class_cast cluster_block cluster_manager_not_discovered "
    "concurrent_modification concurrent_snapshot_execution content_too_long corrupt_index date_time date_time_parse "
    "document_missing document_source_missing embeddings failed_node i_o illegal_argument illegal_state index_closed "
    "index_format_too_new index_management index_not_found index_out_of_bounds index_template_missing "
    "invalid_alias_name invalid_index_name invalid_index_template invalid_snapshot_name json_parse mapper "
    "mapper_parsing max_bytes_length_exceeded named_object_not_found negative_array_size no_shard_available_action "
    "no_such_element node_closed null_pointer number_format parse parsing pattern_syntax "
    "process_cluster_event_timeout query_shard rejected_execution repository repository_missing "
    "repository_verification resource_already_exists resource_not_found routing_missing runtime script "
    "search_context_missing search_phase_execution security settings snapshot snapshot_missing snapshot_restore "
    "status strict_dynamic_mapping task_cancelled timeout too_complex_to_determinize too_many_buckets "
    "transport_serialization unavailable_shards unsupported_operation validation version_conflict_engine "
    "x_content_parse";
constexpr std::string_view kGeneralOperations = "GET HEAD POST PUT PATCH DELETE OPTIONS Unknown connect list_requests";

void add_words(std::string_view list, std::string_view suffix, std::vector<std::string>* words) {
    while (!list.empty()) words->push_back(str_cat(take_item(&list, ' '), suffix));
}

void add_field_names(const google::protobuf::OneofDescriptor* fields, std::vector<std::string>* words) {
    for (int i = 0; i < fields->field_count(); ++i) words->push_back(fields->field(i)->name());
}

std::string folded(std::string_view word) {
    std::string text(word.substr(0, kFilterWordBytesMax));
    for (char& letter : text) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    return text;
}

// Returns nothing for a known word, and otherwise the end of a message.
std::string advice_on(const std::string& word, const std::vector<std::string>& known, std::string_view expected) {
    const std::string wanted = folded(word);
    if (std::ranges::any_of(known, [&](const std::string& other) { return folded(other) == wanted; })) return "";
    const auto distance = [&](const std::string& other) { return edit_distance(wanted, folded(other)); };
    const std::string& nearest = *std::ranges::min_element(known, {}, distance);
    if (distance(nearest) <= std::min(kSuggestedEditsMax, wanted.size() / 2))
        return str_cat("did you mean ", nearest, "?");
    return str_cat("expected ", expected);
}

bool is_http_status(std::string_view text) {
    if (text.size() != 3 || text[0] < '1' || text[0] > '5') return false;
    return folded(text.substr(1)) == "xx" || parse_count(text).has_value();
}

}  // namespace

void FilterWords::learn(const LoggedRequest& request) {
    if (errors_.size() < kLearnedWordsMax && !request.error.empty()) errors_.insert(request.error);
    if (operations_.size() < kLearnedWordsMax) operations_.insert(request.operation);
}

std::string FilterWords::problem_with(const RequestQuery& query) const {
    if (!query.status.empty() && !is_http_status(query.status)) {
        std::vector<std::string> known(errors_.begin(), errors_.end());
        known.emplace_back("failed");
        add_words(kErrorCodes, "", &known);
        add_words(kSearchErrorTypes, "_exception", &known);
        for (int i = 0; i < pb::StatusCode_descriptor()->value_count(); ++i) {
            const std::string& name = pb::StatusCode_descriptor()->value(i)->name();
            if (name != "STATUS_OK") known.push_back(name.substr(name.find('_') + 1));
        }
        const std::string advice = advice_on(
            query.status, known, "failed, an HTTP status such as 403 or 5xx, or an error code such as EACCES");
        if (!advice.empty())
            return str_cat("unknown status \"", query.status.substr(0, kFilterWordBytesMax), "\": ", advice);
    }
    if (query.operation.empty()) return "";
    std::vector<std::string> known(operations_.begin(), operations_.end());
    known.insert(known.end(), known_operations().begin(), known_operations().end());
    add_words(kGeneralOperations, "", &known);
    add_field_names(pb::Query::descriptor()->FindOneofByName("operation"), &known);
    add_field_names(pb::Mutation::descriptor()->FindOneofByName("operation"), &known);
    add_field_names(pb::Envelope::descriptor()->FindOneofByName("body"), &known);
    const std::string advice = advice_on(query.operation, known, "a name such as GetObject or make_directory");
    if (advice.empty()) return "";
    return str_cat("unknown operation \"", query.operation.substr(0, kFilterWordBytesMax), "\": ", advice);
}

}  // namespace sandstore::requests
