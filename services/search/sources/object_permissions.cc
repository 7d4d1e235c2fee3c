// FilePermissions of a bucket prefix. The user must be able to list an object, to get it, and to get any tags it has.
#include <algorithm>
#include <set>

#include "services/policy/decision.h"
#include "services/search/sources/bucket_reader.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {
namespace {

// Adds, for each resource on which `policy` may allow the request's action, the text before its first wildcard.
void add_allowed_starts(const Policy& policy, const AccessRequest& request, std::set<std::string>* starts) {
    const auto is_action = [&request](const TextPattern& action) {
        return action.matches(request.action, request.context);
    };
    for (const PolicyStatement& statement : policy.statements) {
        if (policy.is_boundary || statement.denies ||
            std::ranges::any_of(statement.actions.patterns, is_action) == statement.actions.negated)
            continue;
        if (statement.resources.negated) starts->insert("");
        for (const TextPattern& resource : statement.resources.patterns)
            starts->insert(resource.fixed_start(request.context));
    }
}

class ObjectPermissions final : public FilePermissions {
 public:
    ObjectPermissions(s3::ObjectStore& store, const SourcePermissions& permissions, const Guest& guest,
                      s3::BucketPointer bucket, std::string prefix)
        : store_(store),
          permissions_(permissions),
          guest_(guest),
          bucket_(std::move(bucket)),
          policy_(bucket_policy_for(permissions.account_of(guest), bucket_.get(), &edited_)),
          prefix_(std::move(prefix)) {}

    // An object can be allowed only by a statement whose resource starts as its own does.
    void find_areas() {
        const AccessRequest request = request_for("s3:GetObject", "/");
        const std::string top = request.resource + prefix_;
        std::set<std::string> starts;
        for (const Policy* policy : permissions_.account_of(guest_).policies)
            add_allowed_starts(*policy, request, &starts);
        if (policy_ != nullptr) add_allowed_starts(*policy_, request, &starts);
        std::vector<KeySpan>& spans = areas.emplace_back().spans;
        for (const std::string& start : starts) {
            if (!start.starts_with(top) && !top.starts_with(start)) continue;
            const std::string prefix = std::max(start, top).substr(request.resource.size());
            if ((spans.empty() || !prefix.starts_with(spans.back().from)) && !is_closed(prefix))
                spans.push_back(KeySpan::of_prefix(prefix));
        }
    }

    bool is_closed(const std::string& prefix) const {
        return decide_for_prefix(request_for("s3:GetObject", "/" + prefix), permissions_.account_of(guest_).policies,
                                 policy_) != Decision::kAllow;
    }

    Task<std::string> closed_prefix(std::string key) override {
        for (size_t end = key.find('/', prefix_.size()); end != key.npos; end = key.find('/', end + 1)) {
            if (is_closed(key.substr(0, end + 1))) co_return key.substr(0, end + 1);
        }
        co_return std::string();
    }

    Task<bool> may_read(std::string key, std::string stamp) override {
        // With a delimiter, only a listing of its own folder shows the object.
        const std::string folder = key.substr(0, key.rfind('/') + 1);
        if (!may_list(prefix_, false) && !may_list(folder, false) && !may_list(folder, true) && !may_list(key, false) &&
            !may_list(key, true))
            co_return false;
        const pb::ObjectsRead found = co_await store_.get(*bucket_, key, kCurrentVersion, false);
        const pb::ObjectVersion& object = found.object();
        if (found.refusal() != pb::REFUSAL_NONE || object.marker() || object_stamp(*bucket_, object) != stamp)
            co_return false;
        AccessRequest request = request_for("s3:GetObject", "/" + key);
        for (const pb::NamedValue& tag : object.tags())
            request.context.add("s3:ExistingObjectTag/" + tag.name(), tag.value());
        if (!allows(request)) co_return false;
        request.action = "s3:GetObjectTagging";
        co_return object.tags().empty() || allows(request);
    }

 private:
    AccessRequest request_for(std::string_view action, const std::string& path) const {
        AccessRequest request = access_request(permissions_.account_of(guest_).principal, action,
                                               str_cat("arn:aws:s3:::", bucket_->settings.name(), path));
        add_circumstances(guest_, store_.router().wall_us(), &request.context);
        return request;
    }

    bool allows(const AccessRequest& request) const {
        return decide(request, permissions_.account_of(guest_).policies, policy_).is_allowed();
    }

    bool may_list(const std::string& prefix, bool has_delimiter) const {
        AccessRequest request = request_for("s3:ListBucket", "");
        request.context.add("s3:prefix", prefix);
        if (has_delimiter) request.context.add("s3:delimiter", "/");
        return allows(request);
    }

    s3::ObjectStore& store_;
    const SourcePermissions& permissions_;
    const Guest& guest_;
    const s3::BucketPointer bucket_;
    std::optional<Policy> edited_;
    const Policy* const policy_;
    const std::string prefix_;
};

}  // namespace

Task<std::unique_ptr<FilePermissions>> object_permissions(s3::ObjectStore& store, const SourcePermissions& permissions,
                                                          const Guest& guest, AttachedSource source) {
    s3::BucketPointer bucket = co_await find_source_bucket(store, source.bucket);
    if (!bucket) co_return nullptr;
    auto objects = std::make_unique<ObjectPermissions>(store, permissions, guest, std::move(bucket), source.prefix);
    if (objects->is_closed(source.prefix)) co_return nullptr;
    objects->find_areas();
    co_return std::move(objects);
}

}  // namespace sandstore::search
