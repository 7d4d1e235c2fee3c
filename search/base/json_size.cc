#include "search/base/json_size.h"

#include <algorithm>

namespace sandstore::search {
namespace {

void add_json_size(const Json& json, int depth, JsonSize* size) {
    ++size->values;
    size->text_bytes += json.text().size();
    if (!json.is_array() && !json.is_object()) return;
    size->depth = std::max(size->depth, depth);
    for (const Json& item : json.items()) add_json_size(item, depth + 1, size);
    for (const Json::Member& member : json.members()) {
        size->text_bytes += member.key.size();
        add_json_size(member.value, depth + 1, size);
    }
}

}  // namespace

JsonSize json_size(const Json& json) {
    JsonSize size;
    add_json_size(json, 1, &size);
    return size;
}

}  // namespace sandstore::search
