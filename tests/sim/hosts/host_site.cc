#include "tests/sim/hosts/host_site.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <stdexcept>
#include <utility>

#include "actors/raft/raft_node.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/host_checks.h"
#include "services/status/maintenance.h"

namespace sandstore {
namespace {

constexpr uint64_t kSitePatienceUs = 300 * HostSite::kSecondUs;
constexpr uint64_t kCallTimeoutUs = 30 * HostSite::kSecondUs;

std::map<std::string, std::string> labels_of(const std::vector<int>& drives, const std::vector<std::string>& spares) {
    std::map<std::string, std::string> labels;
    const auto add = [&labels](const std::string& host) { labels.emplace(str_cat("node-", labels.size() + 1), host); };
    for (size_t host = 0; host < drives.size(); ++host) {
        for (int drive = 0; drive < drives[host]; ++drive) add(str_cat("h", host + 1));
    }
    for (const std::string& host : spares) add(host);
    return labels;
}

SimOptions with_hosts(SimOptions options, const std::map<std::string, std::string>& labels, size_t spares) {
    options.host_labels = labels;
    options.spares = static_cast<int>(spares);
    options.self_joining = true;
    options.client_chunk_bytes = HostSite::kLargeBytes;
    return options;
}

std::string names_of(const Drives& drives) {
    std::string text;
    for (const std::string& drive : drives) str_append(&text, text.empty() ? "" : ", ", drive);
    return text;
}

}  // namespace

void require(bool holds, const std::string& otherwise) {
    if (!holds) throw std::runtime_error(otherwise);
}

std::string DiskView::lost_without(const Drives& failed) const {
    const auto is_left = [&failed](const Drives& piece) { return !std::ranges::includes(failed, piece); };
    for (const auto& [item, name] : items) {
        if (std::cmp_less(std::ranges::count_if(item.pieces, is_left), item.needed)) return name;
    }
    return "";
}

HostSite::HostSite(const std::vector<int>& drives, const std::vector<std::string>& spare_hosts, uint64_t seed,
                   SimOptions options)
    : labels_(labels_of(drives, spare_hosts)),
      cluster_(std::reduce(drives.begin(), drives.end()), seed,
               with_hosts(std::move(options), labels_, spare_hosts.size())) {
    cluster_.on_deliver = [this](const std::string& node, const Message& message) {
        if (message->from_actor() == pb::ACTOR_MOVER && message->has_chunk_fetch())
            copied_bytes_[node] += message->chunk_fetch().bytes();
    };
    start({cluster_.ids().begin(), cluster_.ids().end() - static_cast<ptrdiff_t>(spare_hosts.size())});
    cluster_.add_client("client-1");
    await("a healthy cluster", [](const pb::ClusterStatus& status) { return cluster_health(status).yes; });
}

// --- Faults ----------------------------------------------------------------------------------------------------------

Drives HostSite::running() {
    Drives found;
    for (const std::string& node : cluster_.ids()) {
        if (cluster_.is_running(node)) found.insert(node);
    }
    return found;
}

void HostSite::cut_power(const Drives& drives) {
    for (const std::string& node : drives) {
        if (cluster_.is_running(node)) cluster_.power_cut(node);
    }
}

void HostSite::destroy(const Drives& drives) {
    cut_power(drives);
    for (const std::string& node : drives) {
        cluster_.disk(node).wipe();
        cluster_.invariants().node_wiped(node);
    }
}

void HostSite::start(const Drives& drives) {
    for (const std::string& node : drives) {
        cluster_.start(node);
        hosts_[labels_.at(node)].insert(node);
    }
}

// --- The client ------------------------------------------------------------------------------------------------------

void HostSite::set_coding(uint32_t data, uint32_t parity) {
    pb::Mutation set;
    set.mutable_set_attributes()->mutable_at()->set_path("/");
    set.mutable_set_attributes()->mutable_coding()->set_data(data);
    set.mutable_set_attributes()->mutable_coding()->set_parity(parity);
    const Message reply = cluster_.call("client-1", message_of(std::move(set)));
    require(reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK,
            reply->ShortDebugString());
}

void HostSite::make_table() {
    pb::Mutation make;
    make.mutable_make_table()->set_name(str_cat("table-", rows_.size()));
    const Message made = cluster_.call("client-1", message_of(std::move(make)), kCallTimeoutUs);
    require(!made->mutation_result().groups().empty(), str_cat("no table is created: ", made->ShortDebugString()));
    rows_[made->mutation_result().groups(0).id()];
    write_rows();
}

void HostSite::write_file(uint64_t bytes, bool is_upload) {
    const std::map<ChunkKey, pb::ChunkPlace> before = places();
    newest_after_ = before.empty() ? ChunkKey{} : before.rbegin()->first;
    std::string content(bytes, '\0');
    uint64_t state = ++writes_;
    for (char& letter : content) letter = static_cast<char>(state = mix64(state));
    const std::string path = str_cat("/file-", writes_);
    pb::ClientWrite write;
    write.mutable_at()->set_path(path);
    write.set_create(true);
    write.set_truncate(is_upload);
    const Message reply = cluster_.call("client-1", message_of(std::move(write), Payload(content)), kCallTimeoutUs);
    require(reply->has_client_write_reply() && reply->client_write_reply().status().code() == pb::STATUS_OK,
            str_cat("a file is not written: ", reply->ShortDebugString()));
    files_[path] = std::move(content);
}

void HostSite::write_rows() {
    for (auto& [group, value] : rows_) {
        pb::Mutation mutation;
        pb::TableRow& row = *mutation.mutable_change_rows()->add_changes()->mutable_put();
        row.set_key("row");
        value = str_cat("value ", ++writes_);
        row.set_value(value);
        const Message reply = ask_table(group, message_of(std::move(mutation)));
        require(reply->has_mutation_result() && reply->mutation_result().status().code() == pb::STATUS_OK,
                str_cat("group ", group, " takes no write: ", reply->ShortDebugString()));
    }
}

void HostSite::read_everything() {
    for (const auto& [group, value] : rows_) {
        pb::Query query;
        *query.mutable_read_rows()->mutable_range() = Table::only("row");
        const Message reply = ask_table(group, message_of(std::move(query)));
        const pb::RowsRead& read = reply->query_result().rows();
        require(read.rows_size() == 1 && read.rows(0).value() == value, str_cat("lost: the row of group ", group));
    }
    for (const auto& [path, content] : files_) {
        pb::ClientRead read;
        read.mutable_at()->set_path(path);
        read.set_length(content.size());
        const Message reply = cluster_.call("client-1", message_of(std::move(read)), kCallTimeoutUs);
        require(reply.payload.to_string() == content, str_cat("lost: ", path, ": ", reply->ShortDebugString()));
    }
}

Message HostSite::ask_table(uint32_t group, Message request) {
    std::optional<Message> answer;
    cluster_.ask_group("client-1", group, std::move(request), kCallTimeoutUs,
                       [&answer](Message reply) { answer = std::move(reply); });
    cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 2 * kCallTimeoutUs);
    return answer ? std::move(*answer) : Message();
}

// --- The disks -------------------------------------------------------------------------------------------------------

Message HostSite::ask(const std::string& node, pb::ActorKind actor, Message request) {
    std::optional<Message> answer;
    cluster_.runtime().node(node)->ask(actor, std::move(request), 10 * kSecondUs,
                                       [&answer](Message reply) { answer = std::move(reply); });
    cluster_.runtime().run_until([&answer] { return answer.has_value(); }, 20 * kSecondUs);
    return answer ? std::move(*answer) : Message();
}

std::map<ChunkKey, pb::ChunkPlace> HostSite::places() {
    require(cluster_.runtime().run_until([this] { return !cluster_.leader().empty(); }, kCallTimeoutUs), "no leader");
    const std::string leader = cluster_.leader();
    std::map<ChunkKey, pb::ChunkPlace> found;
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    for (bool more = true; more;) {
        const Message reply = ask(leader, pb::ACTOR_STATE_MACHINE, message_of(pb::Query(query)));
        for (const pb::ChunkPlace& place : reply->query_result().chunks()) found[key_of(place.id())] = place;
        *query.mutable_chunks_of_node()->mutable_after() = reply->query_result().last_chunk();
        more = reply->query_result().more();
    }
    return found;
}

std::map<ChunkKey, uint64_t> HostSite::chunks_on(const std::string& node) {
    std::map<ChunkKey, uint64_t> found;
    pb::ChunkList list;
    for (bool more = true; more;) {
        const Message reply = ask(node, pb::ACTOR_CHUNKS, message_of(pb::ChunkList(list)));
        for (const pb::ChunkStatus& held : reply->chunk_list_reply().chunks()) {
            *list.mutable_after() = held.id();
            if (!held.damaged()) found[key_of(held.id())] = held.length();
        }
        more = reply->chunk_list_reply().more();
    }
    return found;
}

uint64_t HostSite::bytes_on(const Drives& drives) {
    uint64_t bytes = 0;
    const std::map<ChunkKey, pb::ChunkPlace> placed = places();
    for (const std::string& node : drives) {
        for (const auto& [key, length] : chunks_on(node)) {
            if (placed.contains(key) && std::ranges::count(placed.at(key).replicas(), node) > 0) bytes += length;
        }
    }
    return bytes;
}

// By the configuration of the most advanced replica. A vote counts only on the storage to which it is bound.
void HostSite::view_group(uint32_t group, DiskView* view) {
    std::map<std::string, const RaftCore*> cores;
    const RaftCore* newest = nullptr;
    for (const std::string& node : running()) {
        const auto* raft = dynamic_cast<RaftNode*>(cluster_.runtime().node(node)->actor({pb::ACTOR_RAFT, group}));
        if (raft == nullptr || raft->core() == nullptr) continue;
        cores[node] = raft->core();
        if (newest == nullptr || raft->core()->commit_index() > newest->commit_index()) newest = raft->core();
    }
    if (newest == nullptr) throw std::runtime_error(str_cat("lost: all replicas of group ", group));
    const pb::RaftConfiguration& members = newest->configuration().message();
    for (const auto* voters : {&members.voters(), &members.old_voters()}) {
        if (voters->empty()) continue;
        DiskView::Item item{{}, static_cast<size_t>(voters->size()) / 2 + 1};
        for (const std::string& node : *voters) {
            const uint64_t bound = newest->configuration().storage_of(node);
            if (cores.contains(node) && (bound == 0 || bound == cores.at(node)->options().storage))
                item.pieces.push_back({node});
        }
        view->items.emplace(std::move(item), str_cat("group ", group));
    }
}

// The places are read first and the disks afterwards, so a move in between could look like a loss. The view is
// therefore taken again until the places have stayed the same.
DiskView HostSite::view_disks(bool only_newest) {
    std::map<ChunkKey, pb::ChunkPlace> placed;
    std::map<std::string, std::map<ChunkKey, uint64_t>> held;
    const auto same_places = [](const auto& one, const auto& other) {
        return one.first == other.first && std::ranges::equal(one.second.replicas(), other.second.replicas());
    };
    for (auto now = places(); held.empty() || !std::ranges::equal(placed, now, same_places); now = places()) {
        placed = now;
        for (const std::string& node : running()) held[node] = chunks_on(node);
    }
    DiskView view;
    std::map<ChunkKey, DiskView::Item> items;  // A stripe under its first fragment.
    for (const auto& [key, place] : placed) {
        if (only_newest && key <= newest_after_) continue;
        Drives holders;
        for (const std::string& node : place.replicas()) {
            if (!held[node].contains(key)) continue;
            holders.insert(node);
            view.stored_bytes += held[node].at(key);
        }
        DiskView::Item& item = items[place.has_stripe() ? key_of(place.stripe().first()) : key];
        item.needed = place.has_stripe() ? place.stripe().data() : 1;
        item.pieces.push_back(std::move(holders));
    }
    for (auto& [key, item] : items) {
        const std::string name = str_cat(item.pieces.size() > 1 ? "stripe " : "chunk ", to_string(key));
        view.items.emplace(std::move(item), name);
    }
    if (only_newest) return view;
    view_group(0, &view);
    for (const auto& [group, value] : rows_) view_group(group, &view);
    return view;
}

// --- Checks ----------------------------------------------------------------------------------------------------------

pb::ClusterStatus HostSite::status() {
    const std::string leader = cluster_.leader();
    if (leader.empty()) return {};
    return ask(leader, pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()))->cluster_status();
}

void HostSite::await(const std::string& what, const std::function<bool(const pb::ClusterStatus&)>& holds) {
    const uint64_t end_us = cluster_.runtime().now_us() + kSitePatienceUs;
    for (pb::ClusterStatus now = status(); !holds(now); now = status()) {
        if (cluster_.runtime().now_us() >= end_us) {
            throw std::runtime_error(
                str_cat("waited in vain for ", what, ": ", cluster_health(now).why, "; ", margin_text(now)));
        }
        run_for(kSecondUs / 4);
    }
}

void HostSite::await_margin(int32_t drives, int32_t hosts) {
    await(str_cat("a margin of ", drives, " drives and ", hosts, " hosts"), [&](const pb::ClusterStatus& status) {
        const std::optional<pb::FailureMargin> margin = failure_margin(status);
        const auto is_up = [&](const std::string& node) {
            const auto line = std::ranges::find(status.nodes(), node, &pb::NodeStatus::id);
            return line != status.nodes().end() && line->up();
        };
        return margin && margin->drives() >= drives && margin->hosts() >= hosts && cluster_health(status).yes &&
               std::ranges::all_of(running(), is_up);
    });
}

void HostSite::require_promise(const DiskView& disks, bool any_host) {
    const auto require_survival = [&disks](const Drives& failed) {
        if (const std::string lost = disks.lost_without(failed); !lost.empty())
            throw std::runtime_error(str_cat("broken promise: ", lost, " needs ", names_of(failed)));
    };
    const Drives drives = running();
    for (auto one = drives.begin(); one != drives.end(); ++one) {
        for (auto other = std::next(one); other != drives.end(); ++other) require_survival({*one, *other});
    }
    for (const auto& [host, own] : hosts_) {
        if (any_host) require_survival(own);
    }
}

// The status is read before the disks, which only gain replicas meanwhile.
void HostSite::require_true_signals() {
    const pb::ClusterStatus now = status();
    if (now.leader_id().empty()) return;
    const DiskView disks = view_disks();
    const auto require_survival = [&disks](bool is_green, const Drives& failed, std::string_view signal) {
        if (const std::string lost = is_green ? disks.lost_without(failed) : ""; !lost.empty())
            throw std::runtime_error(str_cat("false signal: ", signal, ", but ", lost, " needs ", names_of(failed)));
    };
    const pb::FailureMargin margin = failure_margin(now).value_or(pb::FailureMargin());
    const bool is_tolerant = survives_node_loss(now).yes;
    require_survival(cluster_health(now).yes, {}, "health passes");
    const Drives drives = running();
    for (const std::string& one : drives) {
        const auto line = std::ranges::find(now.nodes(), one, &pb::NodeStatus::id);
        const bool is_up = line != now.nodes().end() && line->up();
        require_survival(is_up && may_be_stopped(now, one).yes, {one}, "the node may be stopped");
        require_survival(margin.drives() >= 1, {one}, "a drive may fail");
        for (const std::string& other : drives)
            require_survival(one < other && margin.drives() >= 2, {one, other}, "two drives may fail");
    }
    for (const auto& [host, own] : hosts_) {
        const bool is_up = std::ranges::any_of(
            now.nodes(), [&own = own](const pb::NodeStatus& line) { return line.up() && own.contains(line.id()); });
        require_survival(is_up && host_may_be_stopped(now, host).yes, own, "the host may be stopped");
        require_survival(margin.hosts() >= 1, own, "a host may fail");
        require_survival(is_up && is_tolerant, own, "the cluster is fault tolerant");
        for (const auto& [other, more] : hosts_) {
            Drives both = own;
            both.insert(more.begin(), more.end());
            require_survival(host < other && margin.hosts() >= 2, both, "two hosts may fail");
        }
    }
}

}  // namespace sandstore
