#include "tests/sim/recovery/recovery_kit.h"

#include <cerrno>
#include <cstdlib>
#include <stdexcept>
#include <utility>

#include "actors/raft/raft_core.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "tests/sim/runs/time_units.h"

namespace sandstore {

void require(bool holds, const std::string& what) {
    if (!holds) throw std::runtime_error(what);
}

std::string failure_of(const std::function<void()>& run) {
    try {
        run();
    } catch (const std::exception& failure) {
        return failure.what();
    }
    return "";
}

std::string failure_with_bug(const std::string& bug, const std::function<void()>& run) {
    const std::string before = std::exchange(planted_fault, bug);
    std::string failure = failure_of(run);
    planted_fault = before;
    return failure;
}

uint64_t setting_or(const char* variable, uint64_t otherwise) {
    const char* text = std::getenv(variable);
    return text == nullptr ? otherwise : std::stoull(text);
}

// --- TableSite

TableSite::TableSite(int nodes, uint64_t seed, const SimOptions& options) : cluster_(nodes, seed, options) {
    cluster_.runtime().after_step = nullptr;
    cluster_.network().on_send = nullptr;
    for (const std::string& node : cluster_.ids()) start(node);
    await("the feature level", [this] { return members().feature_level() == kFeatureLevel; });
    cluster_.add_client(kClient);
    await("the table", [this] {
        pb::Mutation make;
        make.mutable_make_table()->set_name("rows");
        cluster_.call(kClient, message_of(std::move(make)));
        refresh_ranges(kSecond);
        return !ranges_.empty();
    });
}

void TableSite::start(const std::string& node) {
    cluster_.start(node);
    cluster_.runtime().node(node)->set_observer(nullptr);
}

void TableSite::await(const std::string& what, const std::function<bool()>& happened) {
    const uint64_t deadline_us = cluster_.runtime().now_us() + 120 * kSecond;
    while (!happened()) {
        require(cluster_.runtime().now_us() < deadline_us, "timeout while waiting for " + what);
        cluster_.runtime().run_for(kSecond / 10);
    }
}

void TableSite::change_members(const pb::ChangeMembership& request) {
    await("the change " + request.ShortDebugString(), [&] {
        members();
        std::optional<Message> answer;
        cluster_.runtime()
            .node(cluster_.leader())
            ->ask(pb::ACTOR_RAFT, message_of(pb::ChangeMembership(request)), 5 * kSecond,
                  [&answer](Message reply) { answer = std::move(reply); });
        require(cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 10 * kSecond), "no response");
        return (*answer)->has_membership_changed() && (*answer)->membership_changed().status().code() == pb::STATUS_OK;
    });
}

const pb::RaftConfiguration& TableSite::members() {
    await("a leader", [this] { return !cluster_.leader().empty(); });
    return cluster_.core_of(cluster_.leader())->configuration().message();
}

std::optional<std::vector<pb::Group>> TableSite::list_groups(uint64_t timeout_us) {
    pb::Query query;
    query.mutable_list_groups();
    const Message reply = cluster_.call(kClient, message_of(std::move(query)), timeout_us);
    if (!reply->has_query_result() || reply->query_result().status().code() != pb::STATUS_OK) return std::nullopt;
    return std::vector<pb::Group>(reply->query_result().groups().begin(), reply->query_result().groups().end());
}

void TableSite::refresh_ranges(uint64_t timeout_us) {
    ranges_ = list_groups(timeout_us).value_or(ranges_);
    std::erase_if(ranges_, [](const pb::Group& group) { return group.gone_at_us() != 0; });
}

Message TableSite::ask_range(const std::string& key, Message request, uint64_t timeout_us) {
    for (const pb::Group& group : ranges_) {
        if (key < group.range().from() || (!group.range().to().empty() && key >= group.range().to())) continue;
        std::optional<Message> answer;
        cluster_.ask_group(kClient, group.id(), std::move(request), timeout_us,
                           [&answer](Message reply) { answer = std::move(reply); });
        require(cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 2 * timeout_us), "no response");
        return std::move(*answer);
    }
    return {};
}

bool TableSite::write(const std::string& key, const std::optional<std::string>& value, uint64_t timeout_us) {
    pb::Mutation mutation;
    pb::ChangeRows::Change& change = *mutation.mutable_change_rows()->add_changes();
    if (value) {
        change.mutable_put()->set_key(key);
        change.mutable_put()->set_value(*value);
    } else {
        *change.mutable_remove() = Table::only(key);
    }
    const Message reply = ask_range(key, message_of(std::move(mutation)), timeout_us);
    return reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK;
}

std::optional<std::string> TableSite::read(const std::string& key, uint64_t timeout_us) {
    pb::Query query;
    *query.mutable_read_rows()->mutable_range() = Table::only(key);
    const Message reply = ask_range(key, message_of(std::move(query)), timeout_us);
    if (!reply->has_query_result() || reply->query_result().status().code() != pb::STATUS_OK) return std::nullopt;
    const pb::RowsRead& rows = reply->query_result().rows();
    return rows.rows().empty() ? "" : rows.rows(0).value();
}

// --- FailingDisk

FailingDisk::FailingDisk(const SimDisk::Copy& files, uint64_t seed) : disk_(seed) {
    disk_.put_back(files);
}

void FailingDisk::fail_at(uint64_t operation, Failure failure) {
    operations_left_ = operation;
    failure_ = failure;
}

void FailingDisk::reboot() {
    operations_left_.reset();
    disk_.crash();
}

std::string FailingDisk::open(OfflineDirectory* directory) {
    return directory->open_on(std::bind_front(&FailingDisk::execute, this), "/data");
}

// SimDisk has no directories. False: `from` is a file, or does not exist.
bool FailingDisk::rename_directory(const pb::DiskOperation::Rename& rename) {
    if (disk_.exists(rename.from()) || disk_.powered_off()) return false;
    bool has_files = false;
    for (const std::string& name : disk_.files()) {
        if (!name.starts_with(rename.from() + "/")) continue;
        disk_.set_contents(rename.to() + name.substr(rename.from().size()), disk_.contents(name));
        disk_.remove_file(name);
        has_files = true;
    }
    return has_files;
}

pb::DiskReply FailingDisk::execute(const pb::DiskRequest& request, const Payload& in, Payload* out) {
    const auto count = static_cast<uint64_t>(request.operations_size());
    if (count == 1 && request.operations(0).has_list()) listings_.insert(operations());
    const bool fails = operations_left_ && *operations_left_ < count;
    if (!fails) {
        if (operations_left_) *operations_left_ -= count;
        const bool is_rename = count == 1 && request.operations(0).has_rename();
        if (is_rename && rename_directory(request.operations(0).rename())) return {};
        return disk_.execute(request, in, out);
    }
    const uint64_t passing = *std::exchange(operations_left_, std::nullopt);
    has_failed_ = true;
    if (failure_ == Failure::kPowerCut) {
        disk_.power_off_after(passing);
        return disk_.execute(request, in, out);
    }
    pb::DiskRequest first = request;
    first.mutable_operations()->DeleteSubrange(static_cast<int>(passing), static_cast<int>(count - passing));
    pb::DiskReply reply = disk_.execute(first, in, out);
    if (reply.error() != 0) return reply;
    reply.set_error(failure_ == Failure::kNoMemory ? ENOMEM : EIO);
    reply.set_failed_operation(static_cast<uint32_t>(passing));
    reply.set_sync_failed(request.operations(static_cast<int>(passing)).has_sync());
    return reply;
}

}  // namespace sandstore
