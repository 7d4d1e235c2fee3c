#include "services/status/rotation_problems.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <string>
#include <string_view>
#include <utility>

#include "runtime/rotation_record.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr ProblemKind kRotationKind = "key_rotation";

std::string rotation_names(const auto& ids) {
    std::string text;
    for (const std::string& id : ids) str_append(&text, text.empty() ? "" : ", ", id);
    return text;
}

std::string rotation_deadline_text(uint64_t wall_us) {
    const auto seconds = static_cast<std::time_t>(wall_us / 1'000'000);
    std::tm parts{};
    std::array<char, 32> text{};
    if (gmtime_r(&seconds, &parts) == nullptr) return "its end";
    return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S UTC", &parts)};
}

Problem unfinished_rotation(const pb::ClusterStatus& status, const pb::RaftConfiguration& members) {
    const pb::KeyRotation& record = members.key_rotation();
    const std::string awaited = rotation_names(awaited_members(members, status));
    const auto problem = [](std::string_view state, std::string advice) {
        return Problem{kRotationKind, false, "", str_cat("a key rotation is in progress: ", state), std::move(advice)};
    };
    const std::string waits = awaited.empty() ? "" : "; it waits for " + awaited;
    constexpr const char* kAdviceWhileWaiting =
        "It continues automatically. Start the members that are down, or run `sandstore cluster rotate-keys` with "
        "--skip-down.";
    switch (record.stage()) {
        case pb::KeyRotation::DISTRIBUTING:
            if (record.awaits_clients() && awaited.empty()) {
                return problem("the old keys stay in use until the clients have the new CA",
                               "Copy a node's ca.crt to all clients, and run `sandstore cluster rotate-keys` again.");
            }
            return problem("the new keys are being distributed" + waits,
                           "If `sandstore cluster rotate-keys` is no longer running, run it again.");
        case pb::KeyRotation::SWITCHING:
            return problem("the members are switching to the new keys" + waits, kAdviceWhileWaiting);
        case pb::KeyRotation::OVERLAP:
            return problem("the old keys stay valid until about " + rotation_deadline_text(record.deadline_us()),
                           "It finishes automatically. Replace root's key and the client certificates before then.");
        default:
            return problem("the members are retiring the old keys" + waits, kAdviceWhileWaiting);
    }
}

}  // namespace

void add_rotation_problems(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                           std::vector<Problem>* all) {
    const pb::KeyRotation& record = members.key_rotation();
    if (is_unfinished(record)) all->push_back(unfinished_rotation(status, members));
    if (!record.removed().empty()) {
        all->push_back(
            {kRotationKind, false, "",
             str_cat(rotation_names(record.removed()), " left during a key rotation, and may have the new keys"),
             "Run `sandstore cluster rotate-keys` again."});
    }
    for (const std::string& id : record.skipped()) {
        all->push_back({kRotationKind, false, id, str_cat(id, " has missed a key rotation"),
                        "Start the node. If it stays down, run `sandstore join --refresh-keys TOKEN` there. If it is "
                        "permanently lost, remove it."});
    }
    for (const pb::NodeStatus& node : status.nodes()) {
        const pb::NodeKeyState& keys = node.keys();
        if (!node.up()) continue;
        if (!keys.problem().empty()) {
            all->push_back({kRotationKind, false, node.id(),
                            str_cat(node.id(), " cannot take its step of a key rotation: ", keys.problem()),
                            "Fix the node's key files. It tries again automatically."});
        } else if (keys.stage() != pb::NodeKeyState::STABLE && !is_unfinished(record) &&
                   keys.attempt() > record.attempt()) {
            // Below feature level 16, and with the command of release 0.6, only the nodes' files have the stage.
            all->push_back({kRotationKind, false, node.id(),
                            str_cat(node.id(), " is in a key rotation, and still accepts the old keys"),
                            "If `sandstore cluster rotate-keys` is no longer running, run it again."});
        }
    }
}

}  // namespace sandstore
