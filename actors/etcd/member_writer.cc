#include "actors/etcd/member_writer.h"

#include <json/value.h>

#include <algorithm>
#include <optional>

#include "actors/cluster/member_record.h"
#include "actors/etcd/etcd_range.h"
#include "actors/etcd/record_scan.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"

namespace sandstore {

namespace {

constexpr int kAttemptsMax = 5;  // Others may write at the same time; each attempt starts from what is there then.

// etcd's default --max-txn-ops, which limits the comparisons and the writes of a transaction separately.
constexpr size_t kTransactionOperationsMax = 128;
constexpr size_t kValueBytesShown = 300;

std::string key_of(const pb::Member& member) {
    return str_cat(kNodesPrefix, member.id());
}

bool same_record(const pb::Member& wanted, const std::string& text) {
    std::string error;
    const std::optional<pb::Member> found = parse_member_record(wanted.id(), text, &error);
    return found && found->address() == wanted.address() && found->role() == wanted.role() &&
           found->zone() == wanted.zone() && found->rack() == wanted.rack();
}

const EtcdRecord* find_record(const std::vector<EtcdRecord>& records, std::string_view key) {
    const auto found = std::find_if(records.begin(), records.end(), [&](const auto& r) { return r.key == key; });
    return found == records.end() ? nullptr : &*found;
}

// Puts `records` if none of their keys exists, and `seen` still has the values seen.
std::string transaction(const std::vector<EtcdRecord>& records, const std::vector<EtcdRecord>& seen) {
    Json::Value txn(Json::objectValue);
    for (const EtcdRecord& record : records) {
        Json::Value absent(Json::objectValue);
        absent["key"] = base64_encode(record.key);
        absent["target"] = "CREATE";
        absent["result"] = "EQUAL";
        absent["create_revision"] = "0";
        txn["compare"].append(absent);
        Json::Value put(Json::objectValue);
        put["request_put"]["key"] = base64_encode(record.key);
        put["request_put"]["value"] = base64_encode(record.value);
        txn["success"].append(put);
    }
    for (const EtcdRecord& record : seen) {
        Json::Value same(Json::objectValue);
        same["key"] = base64_encode(record.key);
        same["target"] = "VALUE";
        same["result"] = "EQUAL";
        same["value"] = base64_encode(record.value);
        txn["compare"].append(same);
    }
    return json_line(txn);
}

std::string delete_hint(std::string_view key) {
    return str_cat("to replace it, delete the old record with `etcdctl del ", key, "` and run this again");
}

}  // namespace

MemberWriter::Result MemberWriter::write(const ClusterPlan& plan) {
    for (int attempt_number = 0; attempt_number < kAttemptsMax; ++attempt_number) {
        bool again = false;
        Result result = attempt(plan, &again);
        if (!again) return result;
    }
    return {Outcome::kFailed, "the records are being modified concurrently; run this again later"};
}

std::string MemberWriter::compare(const ClusterPlan& plan, const std::vector<EtcdRecord>& there,
                                  Difference* difference) {
    std::string error;
    const std::vector<std::string> ids = member_ids(plan.members);
    if (const EtcdRecord* record = find_record(there, kClusterKey)) {
        const std::optional<ClusterRecord> cluster = parse_cluster_record(record->value, &error);
        if (!cluster) {
            if (record->too_large) error = "the value is too large";
            return str_cat("the record ", kClusterKey, " is not valid (", error, "): ", delete_hint(kClusterKey));
        }
        if (cluster->members != ids || (!plan.cluster_id.empty() && cluster->id != plan.cluster_id)) {
            return str_cat("etcd already has another cluster, ", cluster->id, " of ", id_list(cluster->members),
                           ": use another etcd; or ", delete_hint(kClusterKey),
                           " (this does not change the voters of a running cluster)");
        }
        difference->seen.push_back(*record);
    } else {
        const std::string& id = plan.cluster_id.empty() ? plan.new_cluster_id : plan.cluster_id;
        difference->missing.push_back({std::string(kClusterKey), cluster_record_text({id, ids})});
    }
    for (const pb::Member& member : plan.members) {
        const EtcdRecord* record = find_record(there, key_of(member));
        if (record == nullptr) {
            difference->missing.push_back({key_of(member), member_record_text(member)});
        } else if (same_record(member, record->value)) {
            difference->seen.push_back(*record);
        } else {
            return str_cat("the record ", record->key, " has different content: ",
                           record->too_large ? "a value that is too large" : record->value.substr(0, kValueBytesShown),
                           ": ", delete_hint(record->key));
        }
    }
    return "";
}

std::string MemberWriter::read(std::vector<EtcdRecord>* there) {
    RecordScan scan;
    while (!scan.is_done()) {
        std::string answer;
        if (!call_("/v3/kv/range", scan.request(), &answer)) return "no usable response from etcd: nothing was written";
        const std::string problem = answer.empty() ? scan.on_too_large() : scan.on_response(answer);
        if (!problem.empty()) return str_cat("invalid response from etcd: ", problem);
    }
    *there = scan.records();
    return "";
}

MemberWriter::Result MemberWriter::attempt(const ClusterPlan& plan, bool* again) {
    std::vector<EtcdRecord> there;
    if (std::string problem = read(&there); !problem.empty()) return {Outcome::kFailed, std::move(problem)};
    Difference difference;
    if (std::string conflict = compare(plan, there, &difference); !conflict.empty()) {
        return {Outcome::kConflict, std::move(conflict)};
    }
    if (difference.missing.empty()) return {Outcome::kUnchanged, "the records already exist: nothing changed"};

    // Each transaction writes the cluster record or checks it, so that two plans cannot mix.
    std::vector<std::string> written;
    for (auto next = difference.missing.begin(); next != difference.missing.end();) {
        const auto count = std::min<ptrdiff_t>(difference.missing.end() - next, kTransactionOperationsMax - 1);
        const std::vector<EtcdRecord> batch(next, next + count);
        next += count;
        std::vector<EtcdRecord> guards = difference.seen;
        guards.resize(std::min(guards.size(), kTransactionOperationsMax - batch.size()));
        Result result = commit(batch, guards, again);
        if (result.outcome != Outcome::kWritten || *again) return result;
        if (batch.front().key == kClusterKey) difference.seen.insert(difference.seen.begin(), batch.front());
        for (const EtcdRecord& record : batch) written.push_back(record.key);
    }
    return {Outcome::kWritten, str_cat("wrote ", id_list(written))};
}

MemberWriter::Result MemberWriter::commit(const std::vector<EtcdRecord>& records, const std::vector<EtcdRecord>& seen,
                                          bool* again) {
    std::string answer;
    std::string error;
    if (!call_("/v3/kv/txn", transaction(records, seen), &answer)) {
        return {Outcome::kFailed, "etcd did not confirm the write: run this again to complete the records"};
    }
    const std::optional<Json::Value> outcome = parse_json(answer, &error);
    if (!outcome || !outcome->isObject()) return {Outcome::kFailed, str_cat("invalid response from etcd: ", error)};
    if (outcome->isMember("error")) {
        return {Outcome::kFailed, str_cat("etcd rejected the records: ", json_line((*outcome)["error"]))};
    }
    // False is left out by the gateway.
    const Json::Value& succeeded = (*outcome)["succeeded"];
    *again = !succeeded.isBool() || !succeeded.asBool();
    return {Outcome::kWritten, ""};
}

}  // namespace sandstore
