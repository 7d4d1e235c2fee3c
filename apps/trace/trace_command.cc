// sandstore trace print|stat|diff|replay|sequence: looks at what a node recorded with --trace-file, or at the flight
// recording that it left when it died.
#include <gflags/gflags.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <memory>

#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "apps/terminal/units.h"
#include "apps/trace/replayable_actors.h"
#include "apps/trace/trace_diff.h"
#include "apps/trace/trace_printer.h"
#include "apps/trace/trace_sequence.h"
#include "messages/trace.pb.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "runtime/trace/replay.h"
#include "runtime/trace/trace_reader.h"

DEFINE_string(actor, "", "select this actor: RaftNode, StateMachine, ...; RaftNode#1 selects one of several instances");
DEFINE_string(peer, "", "select deliveries that come from this node or send a message to it");
DEFINE_string(type, "", "select these delivered or sent message types, comma separated: append_entries,append_reply");
DEFINE_string(from, "", "start at this delivery number, or this duration after the first delivery");
DEFINE_string(to, "", "stop at this delivery number, or this duration after the first delivery");
DEFINE_string(grep, "", "select deliveries with a line that matches this regular expression");
DEFINE_string(mode, "semantic", "how effects are compared: field by field (semantic) or byte by byte (strict)");
DEFINE_string(by, "actor", "what the participants of the diagram represent");
DEFINE_uint64(limit, 100, "maximum number of messages to show");

namespace sandstore {

namespace {

const ValueRule kPlaceRule = {"a delivery number or a duration such as 1500ms or 2.5s", [](std::string_view text) {
                                  return text.empty() || parse_trace_place(text).has_value();
                              }};
const FlagRule kFromRule("from", kPlaceRule);
const FlagRule kToRule("to", kPlaceRule);
const FlagRule kModeRule("mode", one_of({"semantic", "strict"}));
const FlagRule kByRule("by", one_of({"actor", "node"}));
const FlagRule kLimitRule("limit", number_between(1, 1'000'000));

constexpr size_t kFilesMax = 16;

CommandSpec base_spec() {
    CommandSpec spec;
    spec.positionals_min = 1;
    spec.positionals_max = 1;
    spec.positionals_name = "FILE";
    spec.groups = {{"Selection", {"actor", "peer", "type", "from", "to", "grep"}}};
    return spec;
}

CommandSpec print_spec() {
    CommandSpec spec = base_spec();
    spec.name = "trace print";
    spec.summary = "Print each message delivery in a trace, followed by its effects.";
    spec.usage = "sandstore trace print FILE [flags]";
    return spec;
}

CommandSpec stat_spec() {
    CommandSpec spec = base_spec();
    spec.name = "trace stat";
    spec.summary = "Count the messages in a trace by actor and type.";
    spec.usage = "sandstore trace stat FILE [flags]";
    return spec;
}

CommandSpec diff_spec() {
    CommandSpec spec = base_spec();
    spec.name = "trace diff";
    spec.summary = "Show where two traces of a node diverge.";
    spec.usage = "sandstore trace diff LEFT RIGHT [flags]";
    spec.positionals_min = spec.positionals_max = 2;
    spec.positionals_name = "LEFT RIGHT";
    spec.notes =
        "Deliveries are matched by cause. Times and deadlines are ignored; request numbers are compared only if both\n"
        "traces have the same seed.\n"
        "Exit status: 0 identical, 1 different or a damaged file.";
    return spec;
}

CommandSpec replay_spec() {
    CommandSpec spec = base_spec();
    spec.name = "trace replay";
    spec.summary = "Replay one actor from its recorded inbox and compare the effects.";
    spec.usage = "sandstore trace replay FILE --actor=NAME [flags]";
    spec.groups = {{"Selection", {"actor"}}, {"Comparison", {"mode"}}};
    spec.required = {"actor"};
    spec.notes =
        "semantic compares field by field; strict compares bytes, for traces of the same build.\n"
        "Exit status: 0 identical effects, 1 a difference, a damaged file, or an actor that started before the trace.";
    return spec;
}

CommandSpec sequence_spec() {
    CommandSpec spec = base_spec();
    spec.name = "trace sequence";
    spec.summary = "Draw part of one or more traces as a Mermaid sequence diagram.";
    spec.usage = "sandstore trace sequence FILE... [flags]";
    spec.positionals_max = kFilesMax;
    spec.positionals_name = "FILE...";
    spec.groups.push_back({"Diagram", {"by", "limit"}});
    spec.notes = "Traces of several nodes are merged by their wall clocks.";
    return spec;
}

int fail(const std::string& what) {
    std::fflush(stdout);
    std::fprintf(stderr, "sandstore: %s\n", what.c_str());
    return 1;
}

// The node's end, or how far the file goes.
int finish_reading(const TurnReader& trace) {
    if (!trace.note().empty()) std::fprintf(stderr, "note: %s\n", trace.note().c_str());
    return trace.problem().empty() ? 0 : fail(trace.problem());
}

// "RaftNode", "raft", "RaftNode#1".
std::optional<LocalAddress> parse_actor(std::string_view text) {
    const size_t mark = std::min(text.find('#'), text.size());
    LocalAddress address{actor_from_name(text.substr(0, mark)), 0};
    if (auto known = replayable_actors().find(std::string(text.substr(0, mark))); known != replayable_actors().end()) {
        address.actor = known->second.kind;
    }
    if (address.actor == pb::ACTOR_NONE) return std::nullopt;
    if (mark == text.size()) return address;
    const std::string_view number = text.substr(mark + 1);
    const auto [end, error] = std::from_chars(number.data(), number.data() + number.size(), address.instance);
    if (error != std::errc() || end != number.data() + number.size()) return std::nullopt;
    return address;
}

std::string actor_names() {
    std::string names;
    for (const auto& [name, actor] : replayable_actors()) str_append(&names, names.empty() ? "" : ", ", name);
    return names;
}

// False, with the problem, when the flags make no sense.
bool parse_selection(TurnSelection* selection, std::string* problem) {
    if (!FLAGS_actor.empty() && !(selection->actor = parse_actor(FLAGS_actor))) {
        *problem = str_cat("no actor \"", FLAGS_actor, "\"; available: ", actor_names());
        return false;
    }
    selection->peer = FLAGS_peer;
    for (size_t at = 0; at < FLAGS_type.size();) {
        const size_t end = std::min(FLAGS_type.find(',', at), FLAGS_type.size());
        if (end > at) selection->types.push_back(FLAGS_type.substr(at, end - at));
        at = end + 1;
    }
    if (!FLAGS_from.empty()) selection->from = *parse_trace_place(FLAGS_from);
    if (!FLAGS_to.empty()) selection->to = *parse_trace_place(FLAGS_to);
    if (FLAGS_grep.empty()) return true;
    try {
        selection->pattern = std::regex(FLAGS_grep, std::regex::extended);
    } catch (const std::regex_error& error) {
        *problem = str_cat("bad value \"", FLAGS_grep, "\" for --grep: ", error.what());
        return false;
    }
    return true;
}

// What every command but replay begins with.
struct Reading {
    std::optional<int> exit_code;
    TurnSelection selection;
    std::vector<std::unique_ptr<TurnReader>> traces;
};

Reading begin(int argc, char** argv, const CommandSpec& spec) {
    Reading reading;
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) {
        reading.exit_code = finish(parsed);
        return reading;
    }
    std::string problem;
    if (!parse_selection(&reading.selection, &problem)) {
        reading.exit_code = usage_error(spec, problem);
        return reading;
    }
    for (const std::string& path : parsed.positionals) {
        reading.traces.push_back(TurnReader::open(path, &problem));
        if (reading.traces.back() != nullptr) continue;
        reading.exit_code = fail(problem);
        break;
    }
    return reading;
}

int print_command(int argc, char** argv) {
    Reading reading = begin(argc, argv, print_spec());
    if (reading.exit_code) return *reading.exit_code;
    print_trace(*reading.traces[0], std::move(reading.selection), stdout);
    return finish_reading(*reading.traces[0]);
}

int stat_command(int argc, char** argv) {
    Reading reading = begin(argc, argv, stat_spec());
    if (reading.exit_code) return *reading.exit_code;
    print_trace_statistics(*reading.traces[0], std::move(reading.selection), stdout);
    return finish_reading(*reading.traces[0]);
}

int diff_command(int argc, char** argv) {
    Reading reading = begin(argc, argv, diff_spec());
    if (reading.exit_code) return *reading.exit_code;
    const bool same = diff_traces(*reading.traces[0], *reading.traces[1], std::move(reading.selection), stdout);
    const int left = finish_reading(*reading.traces[0]);
    const int right = finish_reading(*reading.traces[1]);
    return same && left == 0 && right == 0 ? 0 : 1;
}

int sequence_command(int argc, char** argv) {
    Reading reading = begin(argc, argv, sequence_spec());
    if (reading.exit_code) return *reading.exit_code;
    print_sequence(reading.traces, reading.selection, {FLAGS_by == "node", FLAGS_limit}, stdout);
    int status = 0;
    for (const auto& trace : reading.traces) status = std::max(status, finish_reading(*trace));
    return status;
}

int replay_command(int argc, char** argv) {
    const CommandSpec spec = replay_spec();
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const auto found = replayable_actors().find(FLAGS_actor.substr(0, FLAGS_actor.find('#')));
    const std::optional<LocalAddress> address = parse_actor(FLAGS_actor);
    if (found == replayable_actors().end() || !address) {
        return usage_error(spec, str_cat("no actor \"", FLAGS_actor, "\" to replay; available: ", actor_names()));
    }
    std::string error;
    const std::unique_ptr<TraceReader> trace = TraceReader::open(parsed.positionals[0], &error);
    if (trace == nullptr) return fail(error);
    const ReplayMode mode = FLAGS_mode == "strict" ? ReplayMode::kStrict : ReplayMode::kSemantic;
    const ReplayResult result = replay_actor(*trace, *address, found->second.make, mode);
    if (result.begins_late) return fail(result.note);
    if (!result.note.empty()) std::printf("note: %s\n", result.note.c_str());
    const auto deliveries = static_cast<unsigned long long>(result.deliveries);
    if (!result.same) {
        std::printf("DIFFERENT after %llu deliveries: %s\n", deliveries, result.difference.c_str());
        return 1;
    }
    if (result.deliveries == 0) std::printf("note: the trace has no deliveries for %s\n", FLAGS_actor.c_str());
    std::printf("%s: %s %llu deliveries, %llu effects\n", result.damaged ? "DAMAGED" : "SAME", FLAGS_actor.c_str(),
                deliveries, static_cast<unsigned long long>(result.effects));
    if (!result.ending.empty()) std::printf("the replay stops as recorded: %s\n", result.ending.c_str());
    return result.damaged || result.lacks_data ? 1 : 0;
}

constexpr Command kCommands[] = {
    {"print", print_command, "print each delivery and its effects", "print FILE"},
    {"stat", stat_command, "count messages by actor and type", "stat FILE"},
    {"diff", diff_command, "show where two traces diverge", "diff LEFT RIGHT"},
    {"replay", replay_command, "replay an actor and compare its effects", "replay FILE --actor=NAME"},
    {"sequence", sequence_command, "draw part of a trace as a sequence diagram", "sequence FILE..."},
};

}  // namespace

int trace_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"trace", "inspect the recorded messages of a node's actors.", "FILE [flags]",
                                       "`sandstore node --trace-file=FILE` writes a trace. Without that flag, a node "
                                       "that stops on a failed invariant\n"
                                       "leaves a flight recording in its data directory, which these commands also "
                                       "read. Run `sandstore trace COMMAND\n"
                                       "--help` for details."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
