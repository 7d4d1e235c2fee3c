#include "actors/frontend/request_scope.h"

#include <algorithm>
#include <string_view>

#include "actors/fs/limits.h"
#include "actors/fs/namespace.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

void add_place(const pb::At& at, RequestScope* scope) {
    const std::string_view path = at.path();
    const std::string_view relative = path.substr(std::min(path.find_first_not_of('/'), path.size()));
    if (at.inode() <= kRootInode && relative.substr(0, relative.find('/')) == kObjectData) return;  // No mount has it.
    if (!path.empty() && (!at.no_follow() || path.find('/') != std::string_view::npos)) scope->is_everything = true;
    scope->inodes.push_back(std::max(at.inode(), kRootInode));
}

// Reflection finds every path, also those of operations that are added later.
RequestScope places_of(const google::protobuf::Message& request) {
    RequestScope scope;
    const google::protobuf::Reflection& reflection = *request.GetReflection();
    const auto* chosen = reflection.GetOneofFieldDescriptor(request, request.GetDescriptor()->oneof_decl(0));
    if (chosen == nullptr) return scope;
    const google::protobuf::Message& operation = reflection.GetMessage(request, chosen);
    for (int i = 0; i < chosen->message_type()->field_count(); ++i) {
        const google::protobuf::FieldDescriptor* field = chosen->message_type()->field(i);
        if (field->message_type() == pb::At::descriptor() && operation.GetReflection()->HasField(operation, field))
            add_place(static_cast<const pb::At&>(operation.GetReflection()->GetMessage(operation, field)), &scope);
    }
    return scope;
}

}  // namespace

void RequestScope::narrow_to(const pb::ReadSet& reads) {
    if (!is_everything || !can_narrow || planted("recall-holds-every-path")) return;
    is_everything = false;
    inodes.assign(reads.inodes().begin(), reads.inodes().end());
    if (planted("path-reveals-change")) return inodes.clear();
    for (const pb::Changes::Change& key : reads.passed()) keys.push_back(lease_key_of(key));
}

RequestScope scope_of(const pb::Mutation& mutation) {
    if (mutation.has_evict_mount()) return {.is_everything = true, .can_narrow = false};
    if (mutation.has_change_file_object() || mutation.commit_extents().has_object()) return {.is_everything = true};
    return places_of(mutation);
}

RequestScope scope_of(const pb::Query& query, const pb::QueryResult& result) {
    if (query.stale()) return {};
    if (!result.journal().records().empty()) return {.is_everything = true, .can_narrow = false};
    RequestScope scope = query.has_read_file_objects() ? RequestScope{.is_everything = true} : places_of(query);
    if (scope.is_empty()) return scope;
    if (result.has_read_set()) scope.narrow_to(result.read_set());
    scope.inodes.push_back(result.attributes().inode());
    for (const pb::DirectoryEntry& entry : result.entries()) scope.inodes.push_back(entry.attributes().inode());
    return scope;
}

}  // namespace sandstore
