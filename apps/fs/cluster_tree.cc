#include "apps/fs/cluster_tree.h"

#include "actors/fs/limits.h"
#include "actors/fs/move_names.h"
#include "actors/objects/object_keys.h"
#include "apps/common/remove_tree.h"
#include "apps/copy/copied_metadata.h"
#include "apps/fs/file_copier.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/optional_client.h"
#include "apps/fs/replacement.h"
#include "client/calls.h"
#include "client/table.h"
#include "messages/buckets.pb.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kResolvedLinksMax = 40;
constexpr uint32_t kListedPageEntries = 5'000;

template <typename Value>
Value value_or_throw(const std::string& path, Result<Value> result) {
    throw_if_failed(path, result.status());
    return std::move(result).take();
}

// Returns `path`, which need not exist, without symbolic links and with a final slash.
Result<std::string> resolved_directory(Client& client, const std::string& path) {
    std::string resolved = "/";
    int links = 0;
    for (std::string rest = path + "/"; !rest.empty();) {
        const std::string name = rest.substr(0, rest.find('/'));
        rest.erase(0, name.size() + 1);
        if (name == ".." && resolved != "/") resolved.erase(resolved.rfind('/', resolved.size() - 2) + 1);
        if (name.empty() || name == "." || name == "..") continue;
        const Result<pb::Attributes> found = client.stat(resolved + name, false);
        // A user may not see the directories above an export, but none of those is a link.
        if (!found.ok() && found.code() != pb::STATUS_ENOENT && found.code() != pb::STATUS_EACCES)
            return found.status();
        if (!found.ok() || found->type() != pb::FILE_TYPE_SYMBOLIC_LINK) {
            str_append(&resolved, name, "/");
            continue;
        }
        if (++links > kResolvedLinksMax) return ClientStatus(pb::STATUS_ELOOP);
        const Result<std::string> target = client.read_link(resolved + name);
        if (!target.ok()) return target.status();
        if (target->starts_with('/')) resolved = "/";
        rest = str_cat(*target, "/", rest);
    }
    return resolved;
}

TreeEntry remote_entry(const pb::Attributes& of) {
    TreeEntry entry;
    entry.type = of.type();
    entry.mode = of.mode();
    entry.size = of.size();
    entry.modified_us = of.modify_time_us();
    entry.modified_rest_ns = of.modify_time_rest_ns();
    entry.changed_ns = of.change_time_us() * 1000;
    entry.inode = of.inode();
    entry.links = of.links();
    entry.uid = of.uid();
    entry.gid = of.gid();
    entry.copies = of.copies();
    entry.has_holes = of.stored_bytes() < of.size();
    entry.has_attributes = of.extended();
    return entry;
}

}  // namespace

Client& ClusterTree::client() {
    if (client_ == nullptr) client_ = &own_client_.emplace(optional_fs_client_options());
    return *client_;
}

Copier* ClusterTree::copier() {
    if (!copier_) copier_ = file_copier(client());
    return copier_.get();
}

TreeEntry ClusterTree::find(const std::string& path, bool follows) {
    const MutexLock turn(mutex_);
    Result<pb::Attributes> found = client().stat(path, follows);
    if (found.code() == pb::STATUS_ENOENT || found.code() == pb::STATUS_ENOTDIR) return {};
    return remote_entry(value_or_throw(path, std::move(found)));
}

TreeEntry ClusterTree::describe(const std::string& path) {
    const MutexLock turn(mutex_);
    return remote_entry(value_or_throw(path, client().stat(path)));
}

void ClusterTree::list(const std::string& directory, Depth /*depth*/, const Visitor& visit) {
    pb::Query query;
    query.mutable_list_directory()->mutable_at()->set_path(directory);
    query.mutable_list_directory()->set_limit(kListedPageEntries);
    while (true) {
        const Message reply = call_cluster(client(), message_of(pb::Query(query)));
        throw_if_failed(tidy_path(directory), ClientStatus(status_of_reply(reply)));
        const pb::QueryResult& page = reply->query_result();
        for (const pb::DirectoryEntry& each : page.entries()) visit(each.name(), remote_entry(each.attributes()));
        if (!page.more() || page.entries().empty()) return;
        query.mutable_list_directory()->set_after(page.entries().rbegin()->name());
    }
}

StorageLocation ClusterTree::locate(const std::string& directory, bool /*asks_cluster*/) {
    const std::string path = value_or_throw(directory, resolved_directory(client(), directory));
    const std::optional<StorageLocation> viewed = locate_in_view(path);
    if (!viewed) return {StorageLocation::kFiles, StorageLocation::kOwnCluster, path};
    const auto record = Table(client(), kBucketsTable).get(viewed->space);
    const auto row = record.code() == pb::STATUS_ENOENT ? std::nullopt : value_or_throw(directory, record);
    pb::Bucket bucket;
    if (!row || !bucket.ParseFromString(row->value()) || !bucket.has_directory()) return *viewed;
    StorageLocation where = locate_inode(bucket.directory().inode(), [](const pb::Attributes&) { return true; });
    where.path += viewed->path;
    return where;
}

StorageLocation ClusterTree::locate_inode(uint64_t inode, const std::function<bool(const pb::Attributes&)>& is_it) {
    if (is_unreachable_) return {StorageLocation::kFiles};
    pb::Query query;
    query.mutable_stat()->mutable_at()->set_inode(inode);
    query.mutable_stat()->set_with_path(true);
    const Message reply = call_cluster(client(), message_of(std::move(query)));
    const pb::StatusCode code = status_of_reply(reply).code();
    const pb::QueryResult& found = reply->query_result();
    is_unreachable_ = code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED;
    if (code == pb::STATUS_ENOENT || code == pb::STATUS_ESTALE || (code == pb::STATUS_OK && !is_it(found.attributes())))
        return {StorageLocation::kFiles, StorageLocation::kOtherCluster};
    if (code != pb::STATUS_OK || (found.value().empty() && inode != kRootInode)) return {StorageLocation::kFiles};
    return {StorageLocation::kFiles, StorageLocation::kOwnCluster, found.value() + "/"};
}

void ClusterTree::remove(const std::string& path, const TreeEntry& seen) {
    const MutexLock turn(mutex_);
    // The directory's own trash would be lost with it.
    if (seen.is_directory() && trash_us_ != 0) return remove_with_contents(path);
    if (seen.is_directory()) return throw_if_failed(path, client().remove_directory(tidy_path(path)));
    pb::Mutation mutation;
    mutation.mutable_remove_file()->mutable_at()->set_path(path);
    mutation.mutable_remove_file()->set_inode(seen.inode);
    mutation.mutable_remove_file()->set_keep_us(trash_us_);
    const ClientStatus status(status_of_reply(call_cluster(client(), message_of(std::move(mutation)))));
    if (status.code != pb::STATUS_ENOENT) throw_if_failed(path, status);
}

bool ClusterTree::remove_moved(const std::string& path, const TreeEntry& seen) {
    pb::Mutation mutation;
    if (seen.is_directory()) {
        mutation.mutable_remove_directory()->mutable_at()->set_path(tidy_path(path));
        mutation.mutable_remove_directory()->set_moved(true);
    } else {
        mutation.mutable_remove_file()->mutable_at()->set_path(path);
        mutation.mutable_remove_file()->set_inode(seen.inode);
        set_moved(seen.is_file() ? seen.changed_ns / 1000 : 0, mutation.mutable_remove_file());
    }
    MutexLock turn(mutex_);
    const ClientStatus status(status_of_reply(call_cluster(client(), message_of(std::move(mutation)))));
    turn.unlock();
    if (status.code == pb::STATUS_INVALID_ARGUMENT)
        return FileTree::remove_moved(path, seen);  // A lower feature level.
    if (status.code != pb::STATUS_ENOENT) throw_if_failed(path, status);
    return status.ok();
}

bool ClusterTree::are_removals_seen(const std::set<uint64_t>& inodes) {
    pb::Query query;
    query.mutable_watch_changes();
    const Message reply = call_cluster(client(), message_of(std::move(query)));
    const auto& unseen = reply->query_result().changes().removed();
    return status_of_reply(reply).code() == pb::STATUS_OK &&
           static_cast<size_t>(unseen.size()) < kRemovedPerAnswerMax &&
           std::ranges::none_of(unseen, [&inodes](uint64_t inode) { return inodes.contains(inode); });
}

void ClusterTree::remove_with_contents(const std::string& directory) {
    const std::vector<RemovalFailure> failures = remove_tree(client(), tidy_path(directory), trash_us_);
    if (!failures.empty()) throw PathError(failures.front().path, failures.front().status);
}

void ClusterTree::rename(const std::string& from, const std::string& to, bool replaces) {
    throw_if_failed(str_cat(from, " -> ", to), client().rename(tidy_path(from), tidy_path(to), !replaces));
}

bool ClusterTree::is_locked(const std::string& path, uint64_t inode) {
    const MutexLock turn(mutex_);
    for (const bool is_flock : {false, true}) {
        pb::Query query;
        pb::Lock& wanted = *query.mutable_test_lock()->mutable_lock();
        wanted.set_inode(inode);
        wanted.set_whole_file(is_flock);
        wanted.set_type(pb::LOCK_TYPE_WRITE);  // Shared locks count too: an idle SQLite connection holds only one.
        const Message reply = call_cluster(client(), message_of(std::move(query)));
        const ClientStatus status(status_of_reply(reply));
        if (status.code == pb::STATUS_ESTALE || status.has_reason(pb::Status::AT_LEVEL_0)) return false;
        throw_if_failed(path, status);
        if (reply->query_result().has_lock()) return true;
    }
    return false;
}

void ClusterTree::take_owner(const std::string& path, const TreeEntry& of) {
    pb::SetAttributes set = facts_for(path, {}, {});
    set.set_gid(of.gid);
    set.set_uid(of.uid);
    ClientStatus status = client().set_attributes(set).status();
    set.clear_uid();
    if (is_permission_denied(status)) status = client().set_attributes(set).status();
    if (!is_permission_denied(status)) throw_if_failed(path, status);
}

std::string ClusterTree::read_link(const std::string& path) {
    return value_or_throw(path, client().read_link(path));
}

void ClusterTree::make_directory(const std::string& path) {
    const MutexLock turn(mutex_);
    throw_if_failed(path, client().make_directory(path, true).status());
}

void ClusterTree::make_link(const std::string& target, const std::string& path, bool is_hard) {
    const auto create = [&](const std::string& name) {
        return is_hard ? client().link_file(target, name) : client().make_symbolic_link(target, name);
    };
    ClientStatus status = create(path);
    if (status.code == pb::STATUS_EEXIST) {
        const std::string temporary = temporary_beside(path);
        throw_if_failed(path, create(temporary));
        status = client().rename(temporary, path);
        (void)client().remove_file(temporary);  // It also stays if both were names of one file.
    }
    throw_if_failed(path, status);
}

void ClusterTree::set_facts(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) {
    throw_if_failed(path, client().set_attributes(facts_for(path, mode, modified)).status());
}

void ClusterTree::set_facts_of_copy(const std::string& path, uint32_t mode, std::optional<FileTime> modified,
                                    const Ownership& source) {
    pb::SetAttributes set = facts_for(path, mode, modified);
    if ((set.mode() & kSetIdBits) != 0) {
        const TreeEntry copy = describe(path);
        set.set_mode(mode_for_copy(set.mode(), source, copy.ownership(), copy.is_directory()));
        set.mutable_at()->clear_path();
        set.mutable_at()->set_inode(copy.inode);
    }
    ClientStatus status = client().set_attributes(set).status();
    // In a setgid directory, a copy can have a group to which its owner does not belong.
    if (is_permission_denied(status) && (set.mode() & S_ISGID) != 0) {
        set.set_mode(set.mode() & ~S_ISGID);
        status = client().set_attributes(set).status();
    }
    throw_if_failed(path, status);
}

ExtendedAttributes ClusterTree::read_attributes(const std::string& path) {
    ExtendedAttributes attributes;
    const Result<std::vector<std::string>> names = client().extended_attributes(path);
    if (names.status().has_reason(pb::Status::AT_LEVEL_0)) return attributes;
    for (const std::string& name : value_or_throw(path, names)) {
        if (!is_copied_attribute(name)) continue;
        const Result<std::string> value = client().extended_attribute(path, name);
        if (value.code() != pb::STATUS_ENODATA && value.code() != pb::STATUS_EACCES)
            attributes[name] = value_or_throw(path, value);
    }
    return attributes;
}

ClientStatus ClusterTree::set_attribute(const std::string& path, const std::string& name, const std::string& value) {
    return client().set_extended_attribute(path, name, value);
}

Message call_cluster(Client& client, Message request) {
    std::optional<Message> reply;
    client.submit(std::move(request), [&reply](Message given) { reply = std::move(given); });
    while (!reply) client.run_until([&reply] { return reply.has_value(); }, client.options().timeout_us);
    return std::move(*reply);
}

std::optional<StorageLocation> locate_in_view(std::string_view path) {
    constexpr std::string_view kView = "/.buckets/";
    if (!path.starts_with(kView) || path == kView) return std::nullopt;
    const std::string rest(path.substr(kView.size()));
    return StorageLocation{rest.substr(0, rest.find('/')), "", rest.substr(rest.find('/') + 1)};
}

Ownership ownership_of(const pb::Attributes& attributes) {
    return {attributes.mode(), attributes.uid(), attributes.gid()};
}

void remove_capabilities(Client& client, const std::string& path, const pb::Attributes& file) {
    if (!file.extended()) return;
    ClientStatus status = client.extended_attribute(path, kCapabilityAttribute).status();
    if (status.code == pb::STATUS_ENODATA) return;
    if (status.ok()) status = client.set_extended_attribute(path, kCapabilityAttribute, std::nullopt);
    if (status.ok() || status.code == pb::STATUS_ENODATA) return;
    throw PathError(path, str_cat("cannot remove its ", kCapabilityAttribute, " first: ", status.text()), status.code);
}

pb::SetAttributes facts_for(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) {
    pb::SetAttributes set;
    set.mutable_at()->set_path(path);
    if (mode) set.set_mode(*mode);
    if (modified) {
        set.set_modify_time_us(static_cast<uint64_t>(modified->us));
        set.set_modify_time_rest_ns(modified->rest_ns);
    }
    return set;
}

}  // namespace sandstore
