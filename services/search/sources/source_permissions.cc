#include "services/search/sources/source_permissions.h"

#include <algorithm>

#include "services/policy/decision.h"
#include "services/policy/named_users.h"
#include "services/policy/whole_prefix.h"
#include "services/search/sources/bucket_reader.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kTreeCheckTimeoutUs = 20'000'000;
constexpr uint64_t kIndexReadyTimeoutUs = 5'000'000;
constexpr uint64_t kIndexReadyPauseUs = 100'000;
constexpr size_t kKnownTreesMax = 256;

[[noreturn]] void deny_source(std::string why) {
    throw_error(403, "security_exception", std::move(why));
}

Need file_read_need() {
    Need need;
    need.rights.push_back({"fs:Read"});
    return need;
}

// The export that covers the directory applies, and so may any export within it.
bool is_class_closed(const pb::Caller& caller, const std::string& directory, const std::string& file_class) {
    const std::string top = as_directory(directory);
    size_t nearest = 0;
    for (const pb::Export& rule : caller.exports()) {
        const std::string path = as_directory(rule.path());
        if (top.starts_with(path)) nearest = std::max(nearest, path.size());
    }
    for (const pb::Export& rule : caller.exports()) {
        const std::string path = as_directory(rule.path());
        const bool applies = path.starts_with(top) || (top.starts_with(path) && path.size() == nearest);
        if (applies && !may_read_class(caller, rule.squash(), file_class)) return true;
    }
    return false;
}

// It says nothing of the file, which the user may not see.
[[noreturn]] void deny_for_class() {
    deny_source(
        "not every file and directory in it is, or recently was, open to the user; `sandstore search` and "
        "/_file_search find those that are");
}

}  // namespace

// The policy may name an earlier user of this name.
const Policy* bucket_policy_for(const Account& account, const s3::Bucket* bucket, std::optional<Policy>* edited) {
    if (bucket == nullptr || !bucket->policy) return nullptr;
    const std::string& user = account.caller.name();
    const auto& epochs = bucket->settings.policy_user_epochs();
    if (account.epoch <= (epochs.count(user) == 0 ? 0 : epochs.at(user))) return &*bucket->policy;
    return &edited->emplace(for_later_user(*bucket->policy, user));
}

std::shared_ptr<FileClasses> SourcePermissions::classes_of(const std::string& directory) {
    const uint64_t now_us = store_.router().now_us();
    const bool is_full = trees_.size() >= kKnownTreesMax;
    std::erase_if(trees_, [now_us, is_full](const auto& tree) {
        return tree.second.classes.use_count() == 1 &&
               (is_full || tree.second.used_us + FileClasses::kFollowsForUs < now_us);
    });
    KnownTree& tree = trees_[directory];
    if (!tree.classes) tree.classes = std::make_shared<FileClasses>(store_.router(), directory);
    tree.used_us = now_us;
    return tree.classes;
}

const Account& SourcePermissions::account_of(const Guest& guest) const {
    std::string why;
    const Account* account = keeper_->account_of(guest, &why);
    if (account == nullptr) throw_error(401, "security_exception", std::move(why));
    return *account;
}

Task<pb::Status> SourcePermissions::check(const Guest& guest, AttachedSource source, std::string uuid) {
    // Where identities are optional, a caller without a key may read all files, and the objects among them.
    if (keeper_ == nullptr || guest.access_key.empty()) co_return pb::Status();
    try {
        co_await check_all(guest, std::move(source), std::move(uuid));
    } catch (const Error& error) {
        const pb::StatusCode denial = error.status == 401 ? pb::STATUS_EPERM : pb::STATUS_EACCES;
        co_return make_status(error.type == "security_exception" ? denial : pb::STATUS_UNAVAILABLE, error.reason);
    } catch (const cluster::Error& error) {
        co_return make_status(pb::STATUS_UNAVAILABLE, error.what());
    }
    co_return pb::Status();
}

Task<std::unique_ptr<FilePermissions>> SourcePermissions::check_each_file(const Guest& guest, AttachedSource source,
                                                                          uint64_t listed_position) {
    const pb::Caller caller = account_of(guest).caller;
    if (source.is_bucket()) co_return co_await object_permissions(store_, *this, guest, source);
    if (keeper_->recheck(guest, file_read_need()).code() != pb::STATUS_OK) co_return nullptr;
    co_return co_await directory_permissions(store_.router(), caller, source.directory, classes_of(source.directory),
                                             listed_position);
}

Task<> SourcePermissions::check_all(const Guest& guest, AttachedSource source, std::string uuid) {
    cluster::Router& router = store_.router();
    const pb::Caller caller = account_of(guest).caller;
    if (!source.is_bucket()) {
        const pb::Status status = keeper_->recheck(guest, file_read_need());
        if (status.code() != pb::STATUS_OK) deny_source(status.message());
        if (caller.unchecked()) co_return;
    }
    const uint64_t until_us = router.now_us() + kIndexReadyTimeoutUs;
    while (true) {
        const Task<std::string> current =
            source.is_bucket() ? check_bucket(guest, source) : check_directory(caller, source.directory, uuid.empty());
        const std::string identity = co_await current;
        if (caller.unchecked() || uuid.empty()) co_return;
        const SourceRecord record = co_await read_source_record(router, uuid);
        bool is_ready = true;
        for (const std::string& requirement : record.requirements) {
            if (requirement == kUnknownRequirement || requirement.starts_with(identity_requirement(""))) {
                is_ready = is_ready && requirement == identity_requirement(identity);
            } else if (is_class_closed(caller, source.directory, requirement)) {
                deny_for_class();
            }
        }
        if (is_ready) co_return;
        if (router.now_us() >= until_us)
            fail(503, "exception", "the index may still have documents from an earlier source; try again later");
        co_await router.world().sleep(kIndexReadyPauseUs);
    }
}

// The cluster itself decides about the exports and the directories above, for a listing in the caller's name.
Task<std::string> SourcePermissions::check_directory(pb::Caller caller, std::string directory, bool is_attaching) {
    Message request;
    *request->mutable_query()->mutable_caller() = caller;
    request->mutable_query()->mutable_list_directory()->mutable_at()->set_path(directory);
    request->mutable_query()->mutable_list_directory()->set_limit(1);
    bool is_listed = false;
    try {
        const Message reply = co_await store_.router().ask_root(std::move(request), pb::STATUS_EACCES);
        is_listed = cluster::status_of(reply).code() == pb::STATUS_OK;
    } catch (const cluster::Error& error) {
        if (error.code != cluster::kInternalError) throw;  // Such as ENOENT and ENOTDIR.
    }
    if (!is_listed) deny_source("the user cannot list the directory");
    const std::shared_ptr<FileClasses> tree = classes_of(directory);
    co_await tree->refresh(kTreeCheckTimeoutUs);
    if (tree->identity().empty()) deny_source("the path is not that of a directory");
    if (is_attaching) co_await tree->await_unused_dropped(kTreeCheckTimeoutUs);
    if (tree->has_class(std::bind_front(is_class_closed, std::cref(caller), std::cref(directory)))) deny_for_class();
    co_return tree->identity();
}

Task<std::string> SourcePermissions::check_bucket(const Guest& guest, AttachedSource source) {
    const s3::BucketPointer bucket = co_await find_source_bucket(store_, source.bucket);
    const Account& account = account_of(guest);
    std::optional<Policy> edited;
    const Policy* policy = bucket_policy_for(account, bucket.get(), &edited);
    const std::string arn = "arn:aws:s3:::" + source.bucket;
    AccessRequest request = access_request(account.principal, "", str_cat(arn, "/", source.prefix));
    add_circumstances(guest, store_.router().wall_us(), &request.context);
    for (const char* action : {"s3:GetObject", "s3:GetObjectTagging"}) {
        request.action = action;
        if (!allows_whole_prefix(request, account.policies, policy))
            deny_source(str_cat(action, " is not allowed for every object"));
    }
    request.action = "s3:ListBucket";
    request.resource = arn;
    request.context.add("s3:prefix", source.prefix);
    const Decision listing = decide(request, account.policies, policy);
    if (!listing.is_allowed()) deny_source("s3:ListBucket is " + listing.why());
    co_return bucket ? bucket->settings.id() : std::string();
}

}  // namespace sandstore::search
