#include "actors/etcd/record_scan.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "actors/cluster/member_record.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"

namespace sandstore {

namespace {

std::string range_request(std::string_view first, std::string_view end, std::string_view options) {
    return str_cat(R"({"key":")", base64_encode(first), R"(","range_end":")", base64_encode(end), "\"", options, "}");
}

std::string keys_request(std::string_view prefix) {
    return range_request(prefix, etcd_prefix_end(prefix),
                         str_cat(R"(,"keys_only":true,"limit":)", RecordScan::kKeysMax));
}

}  // namespace

std::string RecordScan::request() const {
    const Step& step = steps_.front();
    if (step.kind == Kind::kEverything) return etcd_range_body(kConfigPrefix);
    if (step.kind == Kind::kValues) return range_request(step.keys.front(), step.keys.back() + '\0', "");
    return keys_request(step.kind == Kind::kOtherKeys ? kConfigPrefix : kNodesPrefix);
}

std::string RecordScan::on_response(std::string_view body) {
    if (body.size() > kJsonBytesMax) return on_too_large();
    std::string error;
    std::optional<std::vector<EtcdRecord>> found = parse_etcd_range(body, &error);
    if (!found) return error;
    const Step step = std::move(steps_.front());
    steps_.pop_front();
    if (step.kind == Kind::kMemberKeys) {
        add_member_keys(*found);
    } else if (step.kind == Kind::kValues) {
        add_values(step, std::move(*found));
    } else {
        for (const EtcdRecord& record : *found) {
            const bool is_read_later = record.key == kClusterKey || record.key.starts_with(kNodesPrefix);
            if (step.kind == Kind::kEverything || !is_read_later) records_[record.key] = record;
        }
    }
    return "";
}

std::string RecordScan::on_too_large() {
    if (steps_.front().kind == Kind::kMemberKeys) {
        return str_cat("the keys below ", kNodesPrefix, " exceed ", kJsonBytesMax,
                       " bytes; delete those that are not node ids");
    }
    const Step step = std::move(steps_.front());
    steps_.pop_front();
    if (step.kind == Kind::kEverything) {
        // `cluster init` writes the cluster record first, so reading it last never yields members without it.
        steps_ = {{Kind::kOtherKeys}, {Kind::kMemberKeys}, {Kind::kValues, {std::string(kClusterKey)}}};
    } else if (step.keys.size() == 1) {
        records_[step.keys.front()] = {.key = step.keys.front(), .value = "", .too_large = true};
    } else if (step.keys.size() > 1) {
        const auto middle = step.keys.begin() + std::ssize(step.keys) / 2;
        steps_.push_front({Kind::kValues, {middle, step.keys.end()}});
        steps_.push_front({Kind::kValues, {step.keys.begin(), middle}});
    }
    return "";
}

void RecordScan::add_member_keys(const std::vector<EtcdRecord>& listed) {
    std::vector<std::string> keys;
    for (const EtcdRecord& record : listed) {
        if (!record.key.starts_with(kNodesPrefix)) continue;
        if (is_node_name(std::string_view(record.key).substr(kNodesPrefix.size()))) {
            keys.push_back(record.key);
        } else {
            records_[record.key] = record;  // Its key is reason enough to reject it.
        }
    }
    if (!keys.empty()) steps_.push_front({Kind::kValues, std::move(keys)});
}

void RecordScan::add_values(const Step& step, std::vector<EtcdRecord> found) {
    for (EtcdRecord& record : found) {
        if (!std::ranges::binary_search(step.keys, record.key)) continue;
        record.too_large = record.value.size() > kValueBytesMax;
        records_[record.key] = {record.key, record.too_large ? "" : std::move(record.value), record.too_large};
    }
}

std::vector<EtcdRecord> RecordScan::records() const {
    std::vector<EtcdRecord> all;
    all.reserve(records_.size());
    for (const auto& [key, record] : records_) all.push_back(record);
    return all;
}

}  // namespace sandstore
