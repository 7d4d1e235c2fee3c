#include "services/search/snapshots/repository.h"

#include "search/base/values.h"
#include "search/index/records.h"
#include "search/phases/search_request.h"
#include "services/access/gatekeeper.h"
#include "services/objects/blobs.h"
#include "services/policy/decision.h"
#include "services/policy/named_users.h"
#include "services/s3/protocol/checksums.h"
#include "services/search/core/gzip.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kSnapshotObjectMagic = "SSSN\x01";  // Then one gzip stream, which has a checksum.
constexpr size_t kSnapshotObjectBytesMax = size_t{32} << 20;   // Both before and after compression.
constexpr size_t kInflatedPieceBytes = 1 << 20;
constexpr size_t kRepositoryTextBytesMax = 255;
// They tune OpenSearch's S3 client, and cannot change where the data goes.
constexpr std::string_view kRepositoryHints = "compress chunk_size buffer_size region path_style_access";

// Returns nothing if the bytes are damaged.
std::optional<std::string> unpack_snapshot_object(std::string_view bytes) {
    if (!bytes.starts_with(kSnapshotObjectMagic) || bytes == kSnapshotObjectMagic) return std::nullopt;
    Inflater inflater;
    inflater.feed(std::string(bytes.substr(kSnapshotObjectMagic.size())));
    std::string content;
    try {
        while (content.size() <= kSnapshotObjectBytesMax) {
            const std::string piece = inflater.next(kInflatedPieceBytes);
            if (piece.empty()) break;
            content += piece;
        }
    } catch (const Error&) {
        return std::nullopt;
    }
    if (!inflater.is_complete() || content.size() > kSnapshotObjectBytesMax) return std::nullopt;
    return content;
}

// As the S3 gateway decides, but without ACLs. `key` is the prefix of a listing.
void authorize_object(const Call& call, const s3::Bucket& bucket, std::string_view action, const std::string& key) {
    if (call.shared.keeper == nullptr) return;
    const Caller caller = call.caller();
    Guest guest(caller.remote, caller.is_secure);
    guest.access_key = caller.access_key;
    std::string why;
    const Account* account = call.shared.keeper->account_of(guest, &why);
    if (account == nullptr && caller.access_key.empty() && !call.shared.keeper->options().required) return;
    if (account == nullptr) fail(401, "security_exception", why);
    const Policy* policy = bucket.policy ? &*bucket.policy : nullptr;
    std::optional<Policy> edited;
    const auto& epochs = bucket.settings.policy_user_epochs();
    if (policy != nullptr && account->epoch > (epochs.count(caller.user) == 0 ? 0 : epochs.at(caller.user)))
        policy = &edited.emplace(for_later_user(*policy, caller.user));
    const bool lists = action == "s3:ListBucket";
    const std::string resource = str_cat("arn:aws:s3:::", bucket.settings.name(), lists ? "" : "/" + key);
    AccessRequest request = access_request(account->principal, action, resource);
    add_circumstances(guest, call.shared.router.wall_us(), &request.context);
    if (lists) request.context.add("s3:prefix", key);
    if ((account->is_root() && policy == nullptr) || decide(request, account->policies, policy).is_allowed()) return;
    fail(403, "security_exception", "no permissions: user ", caller.user, " may not perform ", action, " on ",
         resource);
}

}  // namespace

Json Repository::parse(const std::string& name, const Json& body) {
    if (name.starts_with('_') || name.size() > kRepositoryTextBytesMax ||
        name.find_first_of(" ,#*\\/?\"<>|") != name.npos)
        illegal_argument("invalid repository name [", name, "]");
    for (const Json::Member& member : body.as_object("repository")) {
        if (!lists_word("type settings", member.key)) unsupported("[", member.key, "] in a repository");
    }
    if (body.get("type").is_null()) validation_failed("type is missing");
    if (const std::string& type = body.get("type").as_string("type"); type != "s3")
        unsupported("repositories of type [", type, "]; use the type [s3] with a bucket of this cluster");
    Json settings = Json::object();
    for (const auto& [key, value] : body.get("settings").as_object("settings")) {
        const std::string& text = value.as_string(key);
        if (text.size() > kRepositoryTextBytesMax)
            illegal_argument("[", key, "] may have at most ", kRepositoryTextBytesMax, " bytes");
        if (key == "readonly") value.as_bool(key);
        const bool is_known = lists_word("bucket base_path readonly", key) || lists_word(kRepositoryHints, key) ||
                              (key == "client" && text == "default");
        if (!is_known) unsupported("the repository setting [", key, "]; a repository is in a bucket of this cluster");
        settings.add(key, text);
    }
    if (settings.get("bucket").text().empty()) illegal_argument("[", name, "] No bucket defined for s3 repository");
    return Json::object({{"type", "s3"}, {"settings", std::move(settings)}});
}

const Json& Repository::record_in(const Metadata& metadata, const std::string& name) {
    const Json& record = metadata.record(str_cat(kRepositoryRecords, name));
    if (record.is_null()) fail(404, "repository_missing_exception", "[", name, "] missing");
    return record;
}

Repository::Repository(Call& call, std::string name, const Json& record)
    : call_(call),
      name_(std::move(name)),
      bucket_(record.get("settings").get("bucket").text()),
      is_read_only_(record.get("settings").get("readonly").text() == "true") {
    for (const std::string& folder : split_list(record.get("settings").get("base_path").text(), '/'))
        str_append(&prefix_, folder, "/");
    call.audit(str_cat("s3://", bucket_, "/", prefix_));
}

void Repository::demand_writable() const {
    if (is_read_only_)
        fail(500, kRepositoryFailure, "[", name_, "] cannot create or delete snapshots in a readonly repository");
}

Task<s3::BucketPointer> Repository::authorized_bucket(const char* action, std::string key) {
    co_await call_.reauthorize(Permission::kAuthenticated);
    try {
        s3::BucketPointer bucket = co_await call_.shared.objects.buckets().find(bucket_);
        authorize_object(call_, *bucket, action, prefix_ + key);
        if (bucket->is_directory())
            fail(500, kRepositoryFailure, "[", name_, "] the bucket [", bucket_,
                 "] serves a directory; use an ordinary bucket");
        co_return bucket;
    } catch (const cluster::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    fail(500, kRepositoryFailure, "[", name_, "] the bucket [", bucket_, "] does not exist in this cluster");
}

Task<Repository::Object> Repository::get(std::string key) {
    const s3::BucketPointer bucket = co_await authorized_bucket("s3:GetObject", key);
    const pb::ObjectsRead found = co_await call_.shared.objects.get(*bucket, prefix_ + key, kCurrentVersion, true);
    const pb::ObjectVersion& version = found.object();
    Object object;
    if (found.refusal() != pb::REFUSAL_NONE || version.marker()) co_return object;
    std::optional<std::string> content;
    if (version.size() <= kSnapshotObjectBytesMax) {
        call_.hold(version.size());
        std::string bytes;
        s3::BlobReader reader(call_.shared.objects, bucket, version, 0, version.size());
        while (!reader.is_done()) {
            const s3::BlobReader::Piece piece = co_await reader.next();
            bytes += piece.bytes.to_string();
        }
        const std::function<void()> unpack = [&] { content = unpack_snapshot_object(bytes); };
        co_await call_.compute(SIZE_MAX, unpack);
        call_.release(version.size());
    }
    if (!content)
        corrupt("[", name_, "] the object [", prefix_, key, "] is damaged, or was not written by this release");
    call_.hold(content->size());
    object.content = std::move(*content);
    object.etag = etag_of(version);
    co_return object;
}

Task<std::string> Repository::get_required(std::string key) {
    Object object = co_await get(key);
    if (object.etag.empty()) fail(500, kRepositoryFailure, "[", name_, "] the object [", prefix_, key, "] is missing");
    co_return std::move(object.content);
}

Task<std::string> Repository::put(std::string key, std::string content, std::optional<std::string> if_etag) {
    if (content.size() > kSnapshotObjectBytesMax)
        illegal_argument("the object [", key, "] of a snapshot would exceed ", kSnapshotObjectBytesMax, " bytes");
    pb::ChangeObject step;
    pb::ObjectVersion& version = *step.mutable_put()->mutable_object();
    const std::function<void()> pack = [&] {
        content = str_cat(kSnapshotObjectMagic, gzip(content));
        version.set_etag(s3::Hash().add(content).finish());
    };
    co_await call_.compute(content.size(), pack);
    if (if_etag) step.mutable_put()->set_if_absent(if_etag->empty());
    if (if_etag && !if_etag->empty()) step.set_if_match(*if_etag);
    const s3::BucketPointer bucket = co_await authorized_bucket("s3:PutObject", key);
    s3::BlobWriter writer(call_.shared.objects, bucket, prefix_ + key, pb::ACKNOWLEDGE_QUORUM);
    writer.expect_size(content.size());
    co_await writer.write(content);
    try {
        co_await writer.commit(step);
    } catch (const cluster::Error& error) {
        if (error.code != s3::kPreconditionFailed && error.code != s3::kNoSuchKey) throw;
        co_return std::string();
    }
    co_return etag_of(version);
}

Task<> Repository::demand_deletable(std::string key) {
    co_await authorized_bucket("s3:DeleteObject", std::move(key));
}

Task<> Repository::remove(std::string key) {
    const s3::BucketPointer bucket = co_await authorized_bucket("s3:DeleteObject", key);
    pb::ChangeObject step;
    step.mutable_remove()->set_version(kCurrentVersion);
    const pb::ObjectChanged changed = co_await call_.shared.objects.change(bucket, prefix_ + key, std::move(step));
    s3::demand(changed.refusal());
}

Task<std::vector<std::string>> Repository::list(std::string prefix) {
    const s3::BucketPointer bucket = co_await authorized_bucket("s3:ListBucket", prefix);
    prefix.insert(0, prefix_);
    s3::ObjectStore::List listing;
    listing.set_prefix(prefix);
    listing.set_limit(kSnapshotsMax);
    const pb::ObjectsRead found = co_await call_.shared.objects.list(bucket, row_of(prefix), std::move(listing));
    std::vector<std::string> keys;
    for (const pb::ObjectEntry& entry : found.entries()) keys.push_back(entry.key().substr(prefix.size()));
    co_return keys;
}

Task<> Repository::verify() {
    const std::string key = "snapshots/";
    co_await list(key);
    co_await authorized_bucket("s3:GetObject", key);
    if (!is_read_only_) co_await authorized_bucket("s3:PutObject", key);
}

}  // namespace sandstore::search
