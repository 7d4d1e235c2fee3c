// FilePermissions of a directory. The cluster decides, for queries in the user's name. A hit reveals its path, so
// the user must also be able to list each directory from the source, or from an export within it, down to the file.
#include <algorithm>

#include "actors/fs/acting_user.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kSummaryTimeoutUs = 5'000'000;

// Returns `whole` without the spans of `removed`.
std::vector<KeySpan> spans_without(KeySpan whole, std::vector<KeySpan> removed) {
    if (!std::ranges::is_sorted(removed, {}, &KeySpan::from)) std::ranges::sort(removed, {}, &KeySpan::from);
    std::vector<KeySpan> rest;
    for (KeySpan& span : removed) {
        if (whole.from < span.from) rest.push_back({whole.from, std::move(span.from)});
        if (span.to.empty()) return rest;
        whole.from = std::max(whole.from, span.to);
    }
    if (whole.to.empty() || whole.from < whole.to) rest.push_back(std::move(whole));
    return rest;
}

class DirectoryPermissions final : public FilePermissions {
 public:
    DirectoryPermissions(cluster::Router& router, pb::Caller caller, std::shared_ptr<FileClasses> tree,
                         uint64_t listed_position)
        : router_(router), caller_(std::move(caller)), tree_(std::move(tree)), listed_position_(listed_position) {}

    // Returns whether any is open.
    Task<bool> open_exports(std::string directory) {
        const std::string top = as_directory(directory);
        for (const pb::Export& rule : caller_.exports()) {
            const std::string own = as_directory(rule.path());
            const std::string& path = top.starts_with(own) ? top : own;
            if (!path.starts_with(top)) continue;
            std::string prefix = path.substr(top.size());
            std::ranges::replace(prefix, '/', kKeySeparator);
            Export& nearest = exports_[prefix];
            if (own.size() > nearest.path_bytes) nearest = {own.size(), rule.squash()};
            if (directories_.contains(prefix)) continue;
            const Listed listed = co_await enter(Listed(), path);
            directories_.emplace(prefix, listed);
            if (listed.inode != 0) open_prefixes_.push_back(std::move(prefix));
        }
        co_return !open_prefixes_.empty();
    }

    // Each export is an area, without the exports within it.
    void find_areas() {
        for (const std::string& prefix : open_prefixes_) {
            const ActingUser user(caller_, exports_.at(prefix).squashes);
            std::vector<KeySpan> closed;
            if (summary() != nullptr) closed = summary()->closed_spans(user, prefix);
            for (const auto& inner : exports_) {
                if (inner.first != prefix && inner.first.starts_with(prefix))
                    closed.push_back(KeySpan::of_prefix(inner.first));
            }
            areas.push_back({spans_without(KeySpan::of_prefix(prefix), std::move(closed)), mode_rule_for(user)});
        }
    }

    // While the first walk of a large tree lasts, every file is checked.
    Task<> catch_up() override {
        if (!tree_) co_return;
        try {
            co_await tree_->refresh(kSummaryTimeoutUs);
        } catch (const Error&) {
            tree_.reset();
        }
    }

    bool is_known_readable(const std::string& key, const std::string& stamp,
                           std::span<const std::string> facts) const override {
        const AccessSummary* known = summary();
        const pb::Attributes file = attributes_in_stamp(stamp);
        if (known == nullptr || !known->is_complete() || listed_position_ == 0 || file.inode() == 0 ||
            known->has_changed(key, file.inode(), listed_position_))
            return false;
        const auto covers = [&key](const auto& entry) { return key.starts_with(entry.first); };
        const auto nearest = std::find_if(exports_.rbegin(), exports_.rend(), covers);
        if (nearest == exports_.rend() || directories_.at(nearest->first).inode == 0) return false;
        const ActingUser user(caller_, nearest->second.squashes);
        if (!known->may_reach(user, nearest->first, key)) return false;
        const Protection plain = Protection::of(file, "");
        for (const std::string& fact : facts) {
            if (!fact.starts_with(kAclMarkStart) || fact == plain.acl_mark()) continue;
            const auto acl = known->acls().find(fact);
            return acl != known->acls().end() && acl->second.allows(user, kRightsToRead);
        }
        return plain.allows(user, kRightsToRead);
    }

    Task<std::string> closed_prefix(std::string key) override {
        Listed parent = directories_[""];
        for (size_t start = 0, end = key.find(kKeySeparator); end != key.npos;
             start = end + 1, end = key.find(kKeySeparator, start)) {
            const std::string prefix = key.substr(0, end + 1);
            const auto known = directories_.try_emplace(prefix);
            if (known.second && parent.inode != 0)
                known.first->second = co_await enter(parent, key.substr(start, end - start));
            parent = known.first->second;
            const auto is_below = [&prefix](const std::string& open) { return open.starts_with(prefix); };
            if (parent.inode == 0 && std::ranges::none_of(open_prefixes_, is_below)) co_return prefix;
        }
        co_return std::string();
    }

    Task<bool> may_read(std::string key, std::string stamp) override {
        const size_t start = key.rfind(kKeySeparator) + 1;
        const Listed parent = directories_[key.substr(0, start)];
        if (parent.inode == 0) co_return false;
        pb::Query query;
        *query.mutable_read_extents()->mutable_at() = place_in(parent, key.substr(start));
        query.mutable_read_extents()->set_length(1);
        const std::optional<pb::Attributes> now = co_await ask(std::move(query));
        const pb::Attributes then = attributes_in_stamp(stamp);
        if (!now || now->inode() != then.inode()) co_return false;
        if (now->size() == then.size() && now->modify_time_us() == then.modify_time_us()) co_return true;
        // The index has earlier content, which may have been removed before the file or a directory was opened up.
        co_return now->uid() == then.uid() && now->gid() == then.gid() && now->mode() == then.mode() &&
            !now->extended() && parent.changed_us <= then.change_time_us();
    }

 private:
    struct Listed {
        uint64_t inode = 0;       // 0: the user cannot list the directory.
        uint64_t changed_us = 0;  // The latest change time of the directory and those above it.
    };

    struct Export {
        size_t path_bytes = 0;
        bool squashes = false;
    };

    const AccessSummary* summary() const { return tree_ ? tree_->summary() : nullptr; }

    // A trusted host is nearly every user, so no rule is worth its cost.
    std::optional<ModeRule> mode_rule_for(const ActingUser& user) const {
        if (user.is_root() || (caller_.trusted_host() && !user.is_squashed())) return std::nullopt;
        ModeRule rule = {.owners = {caller_.uid(), kNobody}, .groups = {caller_.gid(), kNobody}};
        rule.groups.insert(rule.groups.end(), caller_.groups().begin(), caller_.groups().end());
        std::erase_if(rule.owners, [&user](uint32_t uid) { return !user.is_user(uid); });
        std::erase_if(rule.groups, [&user](uint32_t gid) { return !user.is_in_group(gid); });
        rule.may_lack_acls = summary() == nullptr || !summary()->is_complete();
        if (summary() == nullptr) return rule;
        for (const auto& [mark, file] : summary()->acls()) {
            const bool is_allowed = file.allows(user, kRightsToRead);
            if (is_allowed != Protection{file.uid, file.gid, file.mode}.allows(user, kRightsToRead))
                (is_allowed ? rule.allowing_acls : rule.denying_acls).push_back(mark);
        }
        if (listed_position_ == 0 && !rule.allowing_acls.empty()) rule.may_lack_acls = true;
        return rule;
    }

    static pb::At place_in(const Listed& parent, std::string name) {
        pb::At at;
        at.set_inode(parent.inode);
        at.set_path(std::move(name));
        at.set_no_follow(true);
        return at;
    }

    // Returns nothing if the query is denied, or if its path no longer leads to such a file.
    Task<std::optional<pb::Attributes>> ask(pb::Query query) {
        *query.mutable_caller() = caller_;
        Message request;
        *request->mutable_query() = std::move(query);
        try {
            const Message reply = co_await router_.ask_root(std::move(request), pb::STATUS_EACCES);
            if (cluster::status_of(reply).code() == pb::STATUS_OK) co_return reply->query_result().attributes();
        } catch (const cluster::Error& error) {
            if (error.code != cluster::kInternalError) throw;  // Such as ENOENT and ENOTDIR.
        }
        co_return std::nullopt;
    }

    Task<Listed> enter(Listed parent, std::string name) {
        pb::Query query;
        *query.mutable_stat()->mutable_at() = place_in(parent, std::move(name));
        const std::optional<pb::Attributes> found = co_await ask(query);
        if (!found) co_return Listed();
        query.mutable_list_directory()->mutable_at()->set_inode(found->inode());
        query.mutable_list_directory()->set_limit(1);
        const std::optional<pb::Attributes> listed = co_await ask(query);
        if (!listed) co_return Listed();
        co_return Listed{found->inode(), std::max(parent.changed_us, found->change_time_us())};
    }

    cluster::Router& router_;
    const pb::Caller caller_;
    std::shared_ptr<FileClasses> tree_;  // Null: it is not up to date.
    const uint64_t listed_position_;
    std::map<std::string, Export> exports_;      // The nearest one of each prefix.
    std::vector<std::string> open_prefixes_;     // Those whose directories the user can list.
    std::map<std::string, Listed> directories_;  // By the prefix of the keys in them.
};

}  // namespace

Task<std::unique_ptr<FilePermissions>> directory_permissions(cluster::Router& router, pb::Caller caller,
                                                             std::string directory, std::shared_ptr<FileClasses> tree,
                                                             uint64_t listed_position) {
    auto permissions =
        std::make_unique<DirectoryPermissions>(router, std::move(caller), std::move(tree), listed_position);
    const bool is_open = co_await permissions->open_exports(std::move(directory));
    if (!is_open) co_return nullptr;
    co_await permissions->catch_up();
    permissions->find_areas();
    co_return std::move(permissions);
}

}  // namespace sandstore::search
