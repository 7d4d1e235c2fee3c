#include "actors/objects/view_places.h"

#include <algorithm>

namespace sandstore {
namespace {

std::optional<ViewPlace> place_of(const pb::At& at) {
    constexpr std::string_view kName = ".buckets";
    std::string_view path = at.path();
    if (at.inode() >= kViewInode) return ViewPlace{at.inode(), path};
    path.remove_prefix(std::min(path.size(), path.find_first_not_of('/')));
    if (at.inode() > 1 || path.substr(0, path.find('/')) != kName) return std::nullopt;
    return ViewPlace{kViewInode, path.substr(kName.size())};
}

// Every operation on files names its places as At.
std::optional<ViewPlace> place_of(const google::protobuf::Message& outer, int operation_case) {
    const auto* field = outer.GetDescriptor()->FindFieldByNumber(operation_case);
    if (field == nullptr) return std::nullopt;
    const google::protobuf::Message& operation = outer.GetReflection()->GetMessage(outer, field);
    for (int i = 0; i < field->message_type()->field_count(); ++i) {
        const auto* inner = field->message_type()->field(i);
        if (inner->message_type() != pb::At::descriptor() || inner->is_repeated()) continue;
        if (auto place = place_of(static_cast<const pb::At&>(operation.GetReflection()->GetMessage(operation, inner))))
            return place;
    }
    return std::nullopt;
}

}  // namespace

std::optional<ViewPlace> place_in_view(const pb::Envelope& request) {
    if (request.query().test_lock().lock().inode() >= kViewInode) return ViewPlace{kViewInode, ""};
    if (request.has_query()) return place_of(request.query(), request.query().operation_case());
    if (request.mutation().lock_file().lock().inode() >= kViewInode) return ViewPlace{kViewInode, ""};
    if (request.has_mutation()) return place_of(request.mutation(), request.mutation().operation_case());
    return place_of(request.has_client_read() ? request.client_read().at() : request.client_write().at());
}

}  // namespace sandstore
