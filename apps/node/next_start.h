// Tests whether a running node could start again, for /health?maintenance (NodeStatus.start_problem).
//
// A child process of the program that is installed now reads the settings, keys and certificates with the code of a
// real start, and ends before it would take the data directory or a port. It runs only if the program or one of those
// files has changed, while a problem lasts, or for a maintenance check that has no recent result. No file is touched on
// the event loop.
//
// The child's environment describes the running node (NEXT_START_...): the addresses and disks that it holds, and the
// cluster key that it uses. A check that lacks its variable is left out.
#pragma once

#include <cstdint>
#include <future>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/node_options.h"
#include "messages/cluster.pb.h"
#include "runtime/flags.h"
#include "runtime/task.h"

namespace sandstore {

class EventRuntime;

// The child's arguments begin with this one and the running node's ID, cluster ID and data directory. It prints the
// problem, if there is one. This is not a documented flag, but a node sends it to later releases, which must keep it.
inline constexpr std::string_view kNextStartArgument = "--next-start-of";
inline constexpr size_t kNextStartArguments = 4;

// The command line and the environment with which the process was started.
struct StartCommand {
    std::string name;  // "node" or "server".
    std::vector<std::string> arguments;
    Environment environment;
    std::vector<std::string> files = {};  // That it reads besides those of the node's flags.
};

// How the running node was started.
struct NodeStart {
    std::string program;                 // The path by which it was run. An upgrade replaces that file.
    std::vector<std::string> arguments;  // Of the child.
    Environment environment;
    std::string service_file;                     // The service's EnvironmentFile. Empty: none that can be read.
    Environment service_variables;                // Its content at the start.
    std::vector<std::string> files, directories;  // What the flags name.
    std::string marks;                            // Of those, at the start.
};

// Once the flags name the node and its directory. Returns nothing if the start cannot be repeated, as with a key from a
// pipe.
std::optional<NodeStart> describe_start(StartCommand command);

bool is_next_start_child(std::span<const std::string> arguments);  // Those after the command's name.

// In the child, for options that are valid: what would end the start later. `running` are its first arguments.
std::string problem_after_options(const NodeOptions& options, std::span<const std::string> running);

class NextStartCheck {
 public:
    NextStartCheck(EventRuntime& runtime, NodeStart start);

    // Ends when the node's status reflects the files as they were at the call. If that takes too long, the status has
    // that as its problem.
    Task<> refresh(uint64_t age_max_us = kAgeMaxUs);

 private:
    static constexpr uint64_t kAgeMaxUs = 60'000'000;

    struct Outcome {
        std::string marks;
        std::optional<std::string> problem;  // Nothing: the child did not have to run.
    };

    static Outcome examine(const NodeStart& start, const std::string& known_marks, const pb::NodeKeyState& keys);
    Task<> learn_keys();
    Task<> watch();
    void report(std::string problem);

    EventRuntime& runtime_;
    const NodeStart start_;
    std::string marks_;  // Of the files at the last check.
    std::string problem_;
    pb::NodeKeyState keys_;  // The last with which the node knew a leader. Others may be what a restart is to replace.
    uint64_t checked_us_;
    uint64_t rounds_started_ = 0;
    uint64_t rounds_finished_ = 0;
    std::future<Outcome> round_;  // Its thread reads start_, and its destructor waits for that thread.
    Task<> watching_;
};

}  // namespace sandstore
