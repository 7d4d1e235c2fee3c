#include "services/objects/anti_entropy.h"

#include <algorithm>
#include <utility>

#include "actors/objects/object_keys.h"
#include "runtime/check.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kEveryUs = 3'600'000'000;
constexpr uint64_t kAgainUs = 60'000'000;
constexpr int kPiecesMax = 512;          // Of two replicas in one comparison.
constexpr size_t kDamagedKeysMax = 100;  // Of one replica; then the rest of its rows is not rehashed.

// Linearizable, and answered by that node's own replica. Waits out an election, and the start of the replica.
Task<pb::QueryResult> ask_replica(Router& router, std::string node, uint32_t group, Message question) {
    question->mutable_query()->set_any_node(true);
    const uint64_t until_us = router.now_us() + kElectionWaitUs;
    while (true) {
        Message reply = co_await router.ask_node(node, pb::ACTOR_FILES, group, question.clone());
        const pb::StatusCode code = status_of(reply).code();
        if (code == pb::STATUS_OK) co_return std::move(*reply->mutable_query_result());
        const bool is_transient = code == pb::STATUS_NOT_LEADER || code == pb::STATUS_UNAVAILABLE;
        if (!is_transient || !router.reaches(node) || router.now_us() >= until_us) {
            fail(kUnavailable, str_cat("The replica on ", node, " cannot be compared: ", status_of(reply).message()));
        }
        co_await router.world().sleep(kElectionPollUs);
    }
}

// Adds to `damaged`, and returns whether pages are left. Nodes of earlier releases ignore `rehash`: they return one
// key, no damage and no next page.
Task<bool> find_damaged_keys(Router& router, std::string node, uint32_t group, pb::KeyRange keys, uint64_t pages_max,
                             std::set<std::string>* damaged) {
    for (uint64_t pages = 0; pages < pages_max && damaged->size() < kDamagedKeysMax; ++pages) {
        Message question;
        pb::ReadRows& read = *question->mutable_query()->mutable_read_rows();
        *read.mutable_range() = keys;
        read.set_rehash(true);
        read.set_keys_only(true);
        read.set_limit(1);
        const pb::QueryResult result = co_await ask_replica(router, node, group, std::move(question));
        damaged->insert(result.rows().damaged().begin(), result.rows().damaged().end());
        if (result.rows().rehash_next().empty()) co_return false;
        keys.set_from(result.rows().rehash_next());
    }
    co_return true;
}

Task<pb::RowsDigest> digest_on(Router& router, std::string node, uint32_t group, pb::KeyRange keys) {
    Message question;
    *question->mutable_query()->mutable_digest_rows() = std::move(keys);
    const pb::QueryResult result = co_await ask_replica(router, std::move(node), group, std::move(question));
    co_return result.digest();
}

// With fewer rows than slices, neighbouring slices are the same.
Task<pb::KeyRange> slice_of(Router& router, std::string node, uint32_t group, pb::KeyRange keys, uint64_t slice) {
    for (uint64_t half = RehashSchedule::kSlices / 2; half > 0; half /= 2) {
        const pb::RowsDigest digest = co_await digest_on(router, node, group, keys);
        const std::string& middle = digest.middle();  // It may itself be damaged.
        if (digest.rows() < 2 || middle <= keys.from() || (!keys.to().empty() && middle >= keys.to())) break;
        (slice & half) == 0 ? keys.set_to(middle) : keys.set_from(middle);
    }
    co_return keys;
}

using DamagedKeys = std::map<std::string, std::set<std::string>>;  // By node.

Task<> rehash_due_slices(Router& router, const std::vector<std::string>& nodes, uint32_t group, pb::KeyRange all,
                         RehashSchedule* schedule, DamagedKeys* damaged) {
    for (; schedule->next < schedule->end; ++schedule->next) {
        pb::KeyRange keys = co_await slice_of(router, nodes.front(), group, all, schedule->next);
        if (schedule->next_key > all.from() && schedule->next_key < keys.from()) keys.set_from(schedule->next_key);
        for (const std::string& node : nodes)
            co_await find_damaged_keys(router, node, group, keys, kRehashAllPages, &(*damaged)[node]);
        schedule->next_key = keys.to();
    }
}

class Pair {
 public:
    Pair(Router& router, const pb::Group& group, std::string node, std::string other_node)
        : router_(router), who_{group.name(), group.id(), "", std::move(node), std::move(other_node)} {}

    Task<> compare(pb::KeyRange all, Comparison* found) {
        std::vector<pb::KeyRange> open(1, all);
        for (int piece = 0; piece < kPiecesMax && !open.empty(); ++piece) {
            const pb::KeyRange keys = std::move(open.back());
            open.pop_back();
            const Digests first = co_await digests(keys);
            const pb::RowsDigest& larger = first.one.rows() < first.other.rows() ? first.other : first.one;
            if (first.one.hash() == first.other.hash()) {
                found->rows += larger.rows();
            } else if (larger.rows() > 1) {
                open.emplace_back(keys).set_from(larger.middle());
                open.emplace_back(keys).set_to(larger.middle());
            } else {
                // Each read is linearizable, and no version comes twice: a row that one replica has in both of its
                // answers was there when the other one gave one of its own.
                const Digests again = co_await digests(keys);
                if (again.one.hash() == first.one.hash() && again.other.hash() == first.other.hash()) {
                    found->differences.emplace_back(who_).row = larger.middle();
                    co_return;
                }
                if (again.one.hash() != again.other.hash()) ++found->undecided;
            }
        }
        found->undecided += open.size();
    }

 private:
    struct Digests {
        pb::RowsDigest one;
        pb::RowsDigest other;
    };

    Task<Digests> digests(const pb::KeyRange& keys) {
        Digests both;
        both.one = co_await digest_on(router_, who_.node, who_.group, keys);
        both.other = co_await digest_on(router_, who_.other_node, who_.group, keys);
        co_return both;
    }

    Router& router_;
    const Difference who_;
};

// Empty unless one replica differs from both of its neighbours in the ring, and all other pairs were found the same.
std::string outvoted(const pb::Group& group, const Comparison& found) {
    const auto stays = [](const pb::GroupReplica& replica) { return replica.phase() == pb::GroupReplica::STAYS; };
    const bool is_settled =
        group.replicas_size() >= 3 && std::ranges::all_of(group.replicas(), stays) && !group.begins();
    if (!is_settled || found.differences.size() != 2 || found.undecided != 0) return "";
    const Difference& first = found.differences[0];
    const Difference& second = found.differences[1];
    if (first.other_node == second.node) return second.node;
    return second.other_node == first.node ? first.node : "";
}

// The first page of `rest`, which is left with the keys behind it.
Task<pb::RowsRead> next_rows(Router& router, std::string node, uint32_t group, pb::KeyRange* rest) {
    Message question;
    *question->mutable_query()->mutable_read_rows()->mutable_range() = *rest;
    pb::QueryResult result = co_await ask_replica(router, std::move(node), group, std::move(question));
    if (!result.rows().rows().empty()) rest->set_from(result.rows().rows().rbegin()->key() + '\0');
    co_return std::move(*result.mutable_rows());
}

// The rows that a table of outvoted rows has, or is to get.
class OutvotedRows {
 public:
    explicit OutvotedRows(uint32_t group) : table_(outvoted_table(group)) {}

    void add(const pb::TableRow& row) {
        count(row);
        new_rows_.push_back(row);
    }
    size_t added() const { return new_rows_.size(); }

    // Writes nothing if a bound would be exceeded.
    Task<> store(Router& router) {
        const std::vector<pb::Group> groups = co_await router.groups("");
        std::set<std::string> tables;
        for (const pb::Group& group : groups) {
            if (group.name().starts_with(str_cat(kObjectTables, "outvoted-")) && !is_bucket_table(group.name())) {
                tables.insert(group.name());
            }
            if (group.name() == table_ && group.gone_at_us() == 0) co_await count_stored(router, group.range());
        }
        tables.insert(table_);
        if (tables.size() > kOutvotedTablesMax) {
            fail(kUnavailable, str_cat("There are already ", kOutvotedTablesMax,
                                       " tables s3.outvoted-*; inspect and drop them, so that the diverged replica "
                                       "can be rebuilt"));
        }
        Message make;
        make->mutable_mutation()->mutable_make_table()->set_name(table_);
        co_await router.ask_root(std::move(make), pb::STATUS_EEXIST);
        for (const pb::TableRow& row : new_rows_) {
            Message request;
            pb::TableRow& put = *request->mutable_mutation()->mutable_change_rows()->add_changes()->mutable_put();
            put.set_key(row.key());
            put.set_value(row.value());
            co_await router.ask_table(table_, row.key(), std::move(request));
        }
    }

 private:
    void count(const pb::TableRow& row) {
        if (!keys_.insert(row.key()).second) return;
        bytes_ += row.key().size() + row.value().size();
        if (keys_.size() <= kOutvotedRowsMax && bytes_ <= kOutvotedBytesMax) return;
        fail(kUnavailable, str_cat("The rows that only the diverged replica has do not fit in table ", table_,
                                   " (limit ", kOutvotedRowsMax, " rows and ", kOutvotedBytesMax >> 20,
                                   " MiB); drop that table if it exists, or replace the node that you distrust"));
    }

    Task<> count_stored(Router& router, pb::KeyRange rest) {
        for (bool has_more = true; has_more;) {
            Message question;
            *question->mutable_query()->mutable_read_rows()->mutable_range() = rest;
            const Message reply = co_await router.ask_table(table_, rest.from(), std::move(question));
            const pb::RowsRead& page = reply->query_result().rows();
            for (const pb::TableRow& row : page.rows()) count(row);
            has_more = page.more();
            if (has_more) rest.set_from(page.rows().rbegin()->key() + '\0');
        }
    }

    const std::string table_;
    std::vector<pb::TableRow> new_rows_;
    std::set<std::string> keys_;
    size_t bytes_ = 0;
};

// Each row of `node` that `other` has not, nor a later version of it; also those that are removed meanwhile. How many.
Task<uint64_t> put_own_rows_aside(Router& router, const pb::Group& group, std::string node, std::string other,
                                  const std::set<std::string>& damaged) {
    OutvotedRows aside(group.id());
    pb::KeyRange rest = group.range();
    for (bool has_more = true; has_more;) {
        pb::KeyRange page = rest;
        const pb::RowsRead own = co_await next_rows(router, node, group.id(), &rest);
        has_more = own.more();
        page.set_to(rest.from());
        std::map<std::string_view, const pb::TableRow*> alone;
        for (const pb::TableRow& row : own.rows()) {
            if (!damaged.contains(row.key())) alone[row.key()] = &row;
        }
        for (bool goes_on = !alone.empty(); goes_on;) {
            const pb::RowsRead others = co_await next_rows(router, other, group.id(), &page);
            goes_on = others.more();
            for (const pb::TableRow& row : others.rows()) {
                const auto ours = alone.find(row.key());
                if (ours == alone.end()) continue;
                if (row.version() > ours->second->version() || row.value() == ours->second->value()) alone.erase(ours);
            }
        }
        for (const auto& entry : alone) aside.add(*entry.second);
    }
    if (aside.added() > 0) co_await aside.store(router);
    co_return aside.added();
}

Task<> give_up(Router& router, pb::Group group, std::string node, std::set<std::string> damaged) {
    SANDSTORE_CHECK(
        group.replicas_size() >= 3 && std::ranges::count(group.replicas(), node, &pb::GroupReplica::node) == 1,
        "dropping the replica of group ", group.id(), " on ", node, " without two others");
    const std::string other = group.replicas(group.replicas(0).node() == node ? 1 : 0).node();
    const uint64_t aside = co_await put_own_rows_aside(router, group, node, other, damaged);
    Message request;
    pb::ChangeGroup& change = *request->mutable_mutation()->mutable_change_group();
    change.set_id(group.id());
    change.set_epoch(group.epoch());
    *change.mutable_replicas() = group.replicas();
    std::ranges::find(*change.mutable_replicas(), node, &pb::GroupReplica::node)->set_phase(pb::GroupReplica::GOES);
    Message reply = co_await router.ask_node("", pb::ACTOR_FILES, 0, request.clone());
    if (status_of(reply).code() == pb::STATUS_NOT_LEADER) {
        reply = co_await router.ask_node(status_of(reply).leader_id(), pb::ACTOR_FILES, 0, std::move(request));
    }
    if (status_of(reply).code() != pb::STATUS_OK) {
        fail(kUnavailable,
             str_cat("The replica on ", node, " has diverged and cannot be rebuilt now: ", status_of(reply).message()));
    }
    const std::string kept = aside == 0 ? "none" : str_cat(aside, " in table ", outvoted_table(group.id()));
    router.world().dispatcher.logger().write(
        LogLevel::kError, router.wall_us(), "tables", "Rebuilding a replica that differs from the other two",
        {{"table", group.name()}, {"group", group.id()}, {"on", node}, {"rows_put_aside", kept}});
}

}  // namespace

std::string outvoted_table(uint32_t group) {
    return str_cat(kObjectTables, "outvoted-", group);
}

RehashSchedule::RehashSchedule(uint64_t started_wall_us)
    : next((started_wall_us - std::min(started_wall_us, kCatchUpUs)) / kSliceUs) {}

// A clock that jumps costs one pass at most.
void RehashSchedule::advance_to(uint64_t wall_us) {
    end = wall_us / kSliceUs + 1;
    next = std::clamp(next, end - std::min(end, kSlices), end);
}

// In a ring: of three or more, the one that is wrong is named twice.
Task<> compare_replicas(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found, uint64_t rehash_pages,
                        RehashSchedule* schedule) {
    std::vector<std::string> nodes;
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (replica.phase() != pb::GroupReplica::COMES) nodes.push_back(replica.node());
    }
    DamagedKeys damaged;
    bool has_more = false;
    for (const std::string& node : nodes) {
        const bool is_left = co_await find_damaged_keys(router, node, group.id(), keys, rehash_pages, &damaged[node]);
        has_more = has_more || is_left;
    }
    if (schedule != nullptr && !has_more) schedule->next = schedule->end;
    if (schedule != nullptr) co_await rehash_due_slices(router, nodes, group.id(), keys, schedule, &damaged);
    std::erase_if(damaged, [](const auto& of_node) { return of_node.second.empty(); });
    for (const auto& [node, rows] : damaged) found->damaged[node] = rows;
    // A single replica can differ only from itself.
    if (nodes.size() > 2 || (nodes.size() == 1 && !damaged.empty())) nodes.push_back(nodes.front());
    for (size_t i = 1; i < nodes.size(); ++i) {
        const auto broken = damaged.find(damaged.contains(nodes[i]) ? nodes[i] : nodes[i - 1]);
        if (broken != damaged.end()) {
            found->differences.push_back({group.name(), group.id(), *broken->second.begin(), nodes[i - 1], nodes[i]});
            continue;
        }
        Pair pair(router, group, nodes[i - 1], nodes[i]);
        co_await pair.compare(keys, found);
    }
    ++found->groups;
}

Task<> compare_and_mend(Router& router, pb::Group group, pb::KeyRange keys, Comparison* found, uint64_t rehash_pages,
                        RehashSchedule* schedule) {
    Comparison own;
    co_await compare_replicas(router, group, keys, &own, rehash_pages, schedule);
    found->damaged.insert(own.damaged.begin(), own.damaged.end());
    found->groups += own.groups;
    found->rows += own.rows;
    found->undecided += own.undecided;
    found->differences.insert(found->differences.end(), own.differences.begin(), own.differences.end());
    if (outvoted(group, own).empty()) co_return;
    const bool is_all = keys.from() == group.range().from() && keys.to() == group.range().to();
    if (!is_all || rehash_pages != kRehashAllPages) {  // The others may differ elsewhere.
        own = {};
        co_await compare_replicas(router, group, group.range(), &own);
    }
    const std::string node = outvoted(group, own);
    if (node.empty()) co_return;
    co_await give_up(router, group, node, own.damaged[node]);
    ++found->given_up;
}

Task<> AntiEntropy::compare(bool all_groups) {
    Dispatcher& dispatcher = router_.world().dispatcher;
    Comparison found;
    const std::vector<pb::Group> groups = co_await router_.groups("");
    std::map<uint32_t, RehashSchedule> schedules;
    for (const pb::Group& group : groups) {
        if (group.gone_at_us() != 0 || !(all_groups || group.replicas(0).node() == dispatcher.node_id())) continue;
        const size_t differences = found.differences.size();
        // Damage that was found would otherwise seem to be gone with the next slice.
        const bool rehashes_all =
            all_groups || std::ranges::count(last_.differences, group.id(), &Difference::group) > 0;
        RehashSchedule* schedule = nullptr;
        if (!rehashes_all) {
            const auto known = schedules_.find(group.id());
            const RehashSchedule fresh(std::max(started_wall_us_, last_.ended_us));
            schedule = &schedules.emplace(group.id(), known == schedules_.end() ? fresh : known->second).first->second;
            schedule->advance_to(router_.wall_us());
        }
        const uint64_t pages = rehashes_all ? kRehashAllPages : 1;
        try {
            co_await compare_and_mend(router_, group, group.range(), &found, pages, schedule);
        } catch (const Error& error) {
            ++found.undecided;
            if (found.differences.size() == differences) continue;
            dispatcher.logger().write(LogLevel::kError, router_.wall_us(), "tables",
                                      "A diverged replica is not rebuilt",
                                      {{"table", group.name()}, {"group", group.id()}, {"why", error.what()}});
        }
    }
    for (const auto& [node, rows] : found.damaged) {
        dispatcher.logger().write(LogLevel::kError, router_.wall_us(), "tables",
                                  "Rows are corrupt in a node's memory; test its memory, and restart it to reload them",
                                  {{"on", node}});
    }
    for (const Difference& one : found.differences) {
        dispatcher.logger().write(
            LogLevel::kError, router_.wall_us(), "tables", "Replicas differ",
            {{"table", one.table}, {"group", one.group}, {"one", one.node}, {"other", one.other_node}});
    }
    dispatcher.metrics()
        .gauge("sandstore_replicas_differing", "Pairs of replicas with different rows in this node's last comparison.")
        .set(static_cast<double>(found.differences.size()));
    if (!all_groups) schedules_ = std::move(schedules);
    found.ended_us = router_.wall_us();
    last_ = std::move(found);
}

Task<> AntiEntropy::keep_comparing() {
    while (true) {
        const uint64_t pause_us = last_.differences.empty() ? kEveryUs : kAgainUs;
        co_await router_.world().sleep(pause_us);
        try {
            co_await compare(false);
        } catch (const Error&) {  // The first group has no majority, and others say so.
        }
    }
}

}  // namespace sandstore::s3
