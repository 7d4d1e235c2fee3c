#include "services/s3/protocol/batch.h"

#include <algorithm>
#include <set>

#include "actors/objects/object_keys.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

BatchItem item_in(const Json::Value& json) {
    BatchItem item;
    for (const std::string& name : json.isObject() ? json.getMemberNames() : Json::Value::Members()) {
        if (!json[name].isString()) fail(kInvalidArgument, "All values in a batch must be strings.");
        if (item.verb.empty() && (name == "get" || name == "put" || name == "delete")) {
            item.verb = name;
            check_key(item.key = json[name].asString());
        } else if (name == "data" && json.isMember("put")) {
            item.data = base64_decode(json[name].asString());
        } else if (json.isMember("put") ? std::ranges::count(kBatchHeaders, name) > 0
                                        : json.isMember("delete") && name == "if-match") {
            check_header_value(item.headers[name] = json[name].asString());
        } else {
            fail(kInvalidArgument,
                 str_cat(url_encode(name.substr(0, 64)), " is not a valid field for this batch item."));
        }
    }
    if (item.verb.empty()) fail(kInvalidArgument, "Each batch item must have exactly one of get, put and delete.");
    if (item.verb == "put" && !item.data) fail(kInvalidArgument, "A put item requires base64-encoded data.");
    return item;
}

}  // namespace

std::vector<BatchItem> batch_in(const std::string& document) {
    std::string error;
    const std::optional<Json::Value> json = parse_json(document, &error);
    if (!json || !json->isArray() || json->empty() || json->size() > kBatchKeysMax) {
        fail(kInvalidArgument, "A batch must be a JSON array of 1 to 100 items. " + error);
    }
    std::vector<BatchItem> items;
    std::set<std::string> keys;
    for (const Json::Value& one : *json) {
        const BatchItem& item = items.emplace_back(item_in(one));
        if (!keys.insert(item.key).second) fail(kInvalidArgument, "A key must not appear more than once in a batch.");
        if ((item.verb == "get") != (items[0].verb == "get"))
            fail(kInvalidArgument, "A batch cannot mix reads and writes.");
    }
    return items;
}

}  // namespace sandstore::s3
