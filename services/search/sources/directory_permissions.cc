// FilePermissions of a directory. The cluster decides, for queries in the user's name. A hit reveals its path, so
// the user must also be able to list each directory from the source, or from an export within it, down to the file.
#include <algorithm>

#include "actors/fs/acting_user.h"
#include "services/search/sources/file_permissions.h"

namespace sandstore::search {
namespace {

class DirectoryPermissions final : public FilePermissions {
 public:
    DirectoryPermissions(cluster::Router& router, pb::Caller caller) : router_(router), caller_(std::move(caller)) {
        if (!caller_.trusted_host() && caller_.uid() != 0) owners = {caller_.uid(), kNobody};
    }

    Task<> open_exports(std::string directory) {
        const std::string top = as_directory(directory);
        for (const pb::Export& rule : caller_.exports()) {
            std::string path = as_directory(rule.path());
            if (top.starts_with(path)) path = top;
            if (!path.starts_with(top)) continue;
            std::string prefix = path.substr(top.size());
            std::ranges::replace(prefix, '/', kKeySeparator);
            if (directories_.contains(prefix)) continue;
            const Listed listed = co_await enter(Listed(), path);
            directories_.emplace(prefix, listed);
            if (listed.inode != 0) open_prefixes.push_back(std::move(prefix));
        }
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
            if (parent.inode == 0 && std::ranges::none_of(open_prefixes, is_below)) co_return prefix;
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
    std::map<std::string, Listed> directories_;  // By the prefix of the keys in them.
};

}  // namespace

Task<std::unique_ptr<FilePermissions>> directory_permissions(cluster::Router& router, pb::Caller caller,
                                                             std::string directory) {
    auto permissions = std::make_unique<DirectoryPermissions>(router, std::move(caller));
    co_await permissions->open_exports(std::move(directory));
    if (permissions->open_prefixes.empty()) co_return nullptr;
    co_return std::move(permissions);
}

}  // namespace sandstore::search
