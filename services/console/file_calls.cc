// Directories, the trash and snapshots.
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "actors/fs/path.h"
#include "actors/fs/trash.h"
#include "runtime/hex.h"
#include "services/console/handlers.h"

namespace sandstore::console {
namespace {

constexpr uint32_t kNewDirectoryMode = 0755;
constexpr uint64_t kReplacedKeptUs = s3::kSecondUs * 7 * 86'400;

std::string path_parameter(const Call& call) {
    return checked_path(call, call.required("path"));
}

std::string child_path(const std::string& directory, std::string_view name) {
    return str_cat(directory, directory == "/" ? "" : "/", name);
}

std::string_view last_name(std::string_view path) {
    return path.substr(path.rfind('/') + 1);
}

std::string parent_path(std::string_view path) {
    return std::string(path.substr(0, std::max<size_t>(path.rfind('/'), 1)));
}

std::string snapshot_name(const Call& call) {
    std::string name = call.required("name");
    if (name == "." || name.find('/') != std::string::npos)
        fail(cluster::kInvalidArgument, "a snapshot's name cannot be \".\" or contain a slash");
    return name;
}

Task<Message> ask_stat(Call& call, const std::string& path, bool follows, pb::StatusCode tolerated = pb::STATUS_OK) {
    Message request;
    pb::At& at = *request->mutable_query()->mutable_stat()->mutable_at();
    at.set_path(path);
    at.set_no_follow(!follows);
    return call.ask(std::move(request), tolerated);
}

Task<Message> ask_mkdir(Call& call, const std::string& path, bool parents) {
    Message request;
    pb::MakeDirectory& make = *request->mutable_mutation()->mutable_make_directory();
    make.mutable_at()->set_path(path);
    make.set_mode(kNewDirectoryMode);
    make.set_parents(parents);
    return call.ask(std::move(request));
}

Task<Message> ask_rename(Call& call, const std::string& from, const std::string& to, bool replaces) {
    Message request;
    pb::Rename& rename = *request->mutable_mutation()->mutable_rename();
    rename.mutable_from()->set_path(from);
    rename.mutable_to()->set_path(to);
    rename.set_no_replace(!replaces);
    return call.ask(std::move(request));
}

Task<Message> ask_remove_tree(Call& call, const std::string& path, uint64_t keep_us,
                              pb::StatusCode tolerated = pb::STATUS_OK) {
    Message request;
    pb::RemoveTree& remove = *request->mutable_mutation()->mutable_remove_tree();
    remove.mutable_at()->set_path(path);
    remove.set_keep_us(keep_us);
    return call.ask(std::move(request), tolerated);
}

Task<Message> ask_copy_tree(Call& call, const std::string& from, const std::string& to) {
    Message request;
    pb::CopyTree& copy = *request->mutable_mutation()->mutable_copy_tree();
    copy.mutable_from()->set_path(from);
    copy.mutable_to()->set_path(to);
    return call.ask(std::move(request));
}

void fill_page(const pb::QueryResult& page, bool is_root, bool is_trash, Json::Value* json) {
    Json::Value& entries = (*json)["entries"] = Json::arrayValue;
    for (const pb::DirectoryEntry& entry : page.entries()) {
        const std::optional<TrashedName> trashed = is_trash ? parse_name_in_trash(entry.name()) : std::nullopt;
        if ((is_root && entry.name() == kObjectData) || (is_trash && !trashed)) continue;
        Json::Value& line = entries.append(entry_json(entry.name(), entry.attributes()));
        if (!trashed) continue;
        line["original_name"] = displayed(trashed->name);
        line["deleted_at_ms"] = entry.attributes().change_time_us() / 1000;
        line["expires_at_ms"] = trashed->until_s * 1000;
    }
    const bool has_more = page.more() && !page.entries().empty();
    (*json)["next"] = has_more ? Json::Value(s3::url_encode(page.entries().rbegin()->name())) : Json::Value();
}

// `hidden` is empty, or the name of the directory's trash or snapshots, which do not exist while they are empty.
Task<> list_page(Call& call, std::string_view hidden) {
    const std::string path = path_parameter(call);
    Message request;
    pb::ListDirectory& list = *request->mutable_query()->mutable_list_directory();
    list.mutable_at()->set_path(hidden.empty() ? path : child_path(path, hidden));
    list.set_after(call.parameter("after"));
    list.set_limit(call.page_limit());
    const pb::StatusCode tolerated = hidden.empty() ? pb::STATUS_OK : pb::STATUS_ENOENT;
    const Message reply = co_await call.ask(std::move(request), tolerated);
    if (cluster::status_of(reply).code() != pb::STATUS_OK) co_await ask_stat(call, path, true);
    fill_page(reply->query_result(), path == "/", hidden == kTrash, &call.result);
}

// Returns where an entry of a trash or snapshot came from; empty for a whole snapshot.
std::string original_path(const std::string& source, bool is_trashed) {
    if (is_trashed) {
        const std::optional<TrashedName> trashed = parse_name_in_trash(last_name(source));
        return trashed ? child_path(parent_path(parent_path(source)), trashed->name) : "";
    }
    const std::string marker = str_cat("/", kSnapshots, "/");
    const size_t at = source.rfind(marker);
    if (at == std::string::npos)
        fail(cluster::kInvalidArgument, "path must be an entry of a .trash, or be in a .snapshots directory");
    const size_t rest = source.find('/', at + marker.size());
    return rest == std::string::npos ? "" : source.substr(0, at) + source.substr(rest);
}

// The clone is made first, so that its failure leaves the destination as it is.
Task<> replace_by_clone(Call& call, const std::string& source, const std::string& to) {
    const std::string temporary = child_path(parent_path(to), ".sandstore-restore-" + to_hex(random_bytes(8)));
    co_await ask_copy_tree(call, source, temporary);
    std::optional<cluster::Error> failure;
    try {
        co_await ask_remove_tree(call, to, kReplacedKeptUs, pb::STATUS_ENOENT);
        co_await ask_rename(call, temporary, to, false);
    } catch (const cluster::Error& error) {
        failure = error;
    }
    if (!failure) co_return;
    co_await ask_remove_tree(call, temporary, 0, pb::STATUS_ENOENT);
    fail(failure->code, failure->what(), "", failure->headers);
}

}  // namespace

// Returns the path without empty and "." parts.
std::string checked_path(const Call& call, const std::string& path) {
    ParsedPath parsed;
    if (!path.starts_with('/') || !parse_path(path, &parsed).ok()) {
        fail(cluster::kInvalidArgument,
             str_cat("a path must start with /, contain neither .. nor NUL, and have at most ", kPathBytesMax,
                     " bytes, and ", kNameBytesMax, " in each name"));
    }
    std::string tidy = "/";
    for (const std::string_view part : parsed.parts) {
        // At any depth, because snapshots and clones of the root contain it too.
        if (part == kObjectData && !call.obstacle_to(Area::kBuckets).why.empty()) call.demand_area(Area::kBuckets);
        tidy = child_path(tidy, part);
    }
    return tidy;
}

Json::Value entry_json(std::string_view name, const pb::Attributes& attributes) {
    constexpr const char* kTypes[] = {"other", "file", "directory", "symlink"};
    Json::Value json;
    json["name"] = displayed(name);
    json["encoded_name"] = s3::url_encode(name);
    json["type"] = kTypes[attributes.type() <= pb::FILE_TYPE_SYMBOLIC_LINK ? attributes.type() : pb::FILE_TYPE_NONE];
    json["size"] = attributes.size();
    json["mode"] = attributes.mode();
    json["uid"] = attributes.uid();
    json["gid"] = attributes.gid();
    json["modified_at_ms"] = attributes.modify_time_us() / 1000;
    json["created_at_ms"] = attributes.birth_time_us() / 1000;
    json["read_only"] = attributes.read_only();
    return json;
}

Task<> list_files(Call& call) {
    return list_page(call, "");
}

Task<> list_trash(Call& call) {
    return list_page(call, kTrash);
}

Task<> list_snapshots(Call& call) {
    return list_page(call, kSnapshots);
}

Task<> stat_file(Call& call) {
    const std::string path = path_parameter(call);
    const Message reply = co_await ask_stat(call, path, true);
    call.result = entry_json(last_name(path), reply->query_result().attributes());
}

Task<> make_directory(Call& call) {
    const std::string path = path_parameter(call);
    const Message reply = co_await ask_mkdir(call, path, call.flag("parents"));
    call.result = entry_json(last_name(path), reply->mutation_result().attributes());
}

Task<> make_parents(Call& call, std::string path) {
    path = parent_path(path);
    if (path != "/") co_await ask_mkdir(call, path, true);
}

Task<> rename_file(Call& call) {
    const std::string from = path_parameter(call), to = checked_path(call, call.required("to"));
    co_await ask_rename(call, from, to, call.flag("replace"));
}

Task<> delete_file(Call& call) {
    const std::string path = path_parameter(call);
    const uint64_t keep_us = call.number("trash_s", 0, 0, kTrashKeptMaxUs / s3::kSecondUs) * s3::kSecondUs;
    if (call.flag("recursive")) {
        co_await ask_remove_tree(call, path, keep_us);
        co_return;
    }
    const Message found = co_await ask_stat(call, path, false);
    Message request;
    if (found->query_result().attributes().type() == pb::FILE_TYPE_DIRECTORY) {
        request->mutable_mutation()->mutable_remove_directory()->mutable_at()->set_path(path);
        request->mutable_mutation()->mutable_remove_directory()->set_keep_us(keep_us);
    } else {
        request->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(path);
        request->mutable_mutation()->mutable_remove_file()->set_keep_us(keep_us);
    }
    co_await call.ask(std::move(request));
}

Task<> create_snapshot(Call& call) {
    Message request;
    pb::SnapshotDirectory& snapshot = *request->mutable_mutation()->mutable_snapshot_directory();
    snapshot.mutable_at()->set_path(path_parameter(call));
    snapshot.set_name(snapshot_name(call));
    co_await call.ask(std::move(request));
}

Task<> delete_snapshot(Call& call) {
    const std::string path = child_path(child_path(path_parameter(call), kSnapshots), snapshot_name(call));
    co_await ask_remove_tree(call, path, 0);
}

Task<> restore_file(Call& call) {
    const std::string source = path_parameter(call);
    const bool is_trashed = last_name(parent_path(source)) == kTrash;
    const bool replaces = call.flag("replace");
    const std::string original = original_path(source, is_trashed);
    const std::string to =
        checked_path(call, original.empty() || call.query.contains("to") ? call.required("to") : original);
    if (replaces && (source + "/").starts_with(child_path(to, "")))
        fail(cluster::kInvalidArgument,
             "cannot replace a directory with an entry of its own trash or snapshots: choose another destination");
    co_await ask_stat(call, source, false);
    if (is_trashed) {
        if (replaces) co_await ask_remove_tree(call, to, kReplacedKeptUs, pb::STATUS_ENOENT);
        co_await ask_rename(call, source, to, false);
    } else {
        if (to == original) co_await make_parents(call, to);
        if (replaces) {
            co_await replace_by_clone(call, source, to);
        } else {
            co_await ask_copy_tree(call, source, to);
        }
    }
    call.result["path"] = displayed(to);
    call.result["encoded_path"] = s3::url_encode(to, true);
}

}  // namespace sandstore::console
