// sandstore bench raft|meta|io: how fast a cluster is.
#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <utility>

#include "apps/bench/bench_runner.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/terminal/units.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "runtime/version.h"

DEFINE_string(clients, "1,16,64", "numbers of concurrent clients, comma separated; one run for each");
DEFINE_string(groups, "",
              "raft workload: numbers of tables (Raft groups) to write concurrently; one run for each; empty: use the "
              "root group");
DEFINE_string(duration, "5s", "measured duration of each run, after a warm-up");
DEFINE_string(bench_size, "256", "raft and kv workloads: size of each log entry or value, 16 bytes to 1MiB");

namespace sandstore {

namespace {

constexpr size_t kClientsMax = 4096;

std::optional<std::vector<size_t>> parse_numbers(std::string_view text, size_t most) {
    std::vector<size_t> numbers;
    for (const std::string& part : split_servers(text)) {
        size_t number = 0;
        const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), number);
        if (error != std::errc() || end != part.data() + part.size()) return std::nullopt;
        if (number < 1 || number > most) return std::nullopt;
        numbers.push_back(number);
    }
    if (numbers.empty()) return std::nullopt;
    return numbers;
}

const FlagRule kClientsRule("clients", {"number,number,..., each 1 to 4096", [](std::string_view text) {
                                            return parse_numbers(text, kClientsMax).has_value();
                                        }});
const FlagRule kGroupsRule("groups", {"number,number,..., each 1 to 64", [](std::string_view text) {
                                          return text.empty() || parse_numbers(text, kBenchGroupsMax).has_value();
                                      }});
const FlagRule kBenchSizeRule("bench_size", {"size such as 256 or 64KiB",
                                             [](std::string_view text) { return parse_size(text).has_value(); }});
const FlagRule kDurationRule("duration", duration_between(100'000, 3'600'000'000));

CommandSpec bench_spec() {
    CommandSpec spec;
    spec.name = "bench";
    spec.summary = "Measure the throughput and latency of a cluster.";
    spec.usage = "sandstore bench raft|kv|meta|io [flags]";
    spec.groups = {
        {"Load", {"clients", "groups", "duration", "size=bench_size"}}, {"Output", {"json"}}, cluster_flags()};
    spec.positionals_min = 1;
    spec.positionals_max = 1;
    spec.positionals_name = "raft|kv|meta|io";
    spec.notes =
        "raft  commits log entries (file time updates padded to --size bytes, 16 to 1M) to measure only consensus and "
        "the\n"
        "      log. With --groups it writes rows of --size bytes to that many tables, each its own Raft group, using\n"
        "      --clients in total, to measure scaling with several leaders.\n"
        "kv    writes and then reads values of --size bytes in a key-value table.\n"
        "meta  creates, stats, renames and removes files.\n"
        "io    writes and reads files in 4 MiB blocks, reads 4 KiB at random offsets, and creates files of 4 and 16 "
        "KiB.\n"
        "      Overwritten data is reclaimed later, so this needs several GiB of free space.\n"
        "Each client has one operation in flight at a time. The test data is removed at the end.\n"
        "MB/s counts content once, regardless of the replication factor.\n";
    return spec;
}

std::vector<std::unique_ptr<BenchWorkload>> workloads_named(std::string_view name, uint64_t size) {
    std::vector<std::unique_ptr<BenchWorkload>> workloads;
    const std::vector<size_t> groups = parse_numbers(FLAGS_groups, kBenchGroupsMax).value_or(std::vector<size_t>{});
    if (name == "raft" && groups.empty()) workloads.push_back(make_raft_workload(size));
    for (size_t i = 0; name == "raft" && i < groups.size(); ++i) {
        workloads.push_back(make_groups_workload(size, groups[i]));
    }
    if (name == "kv") {
        workloads.push_back(make_put_workload(size));
        workloads.push_back(make_get_workload(size));
    }
    if (name == "meta") workloads.push_back(make_meta_workload());
    if (name == "io") {
        workloads.push_back(make_sequential_write_workload());
        workloads.push_back(make_sequential_read_workload());
        workloads.push_back(make_random_read_workload());
        for (const uint64_t kib : {4, 16}) workloads.push_back(make_small_file_workload(kib * 1024));
    }
    return workloads;
}

// One line on a terminal, drawn over.
class BenchProgress {
 public:
    BenchProgress(std::string what, uint64_t duration_us) : what_(std::move(what)), duration_us_(duration_us) {
        draw("preparing");
    }
    ~BenchProgress() {
        if (enabled_) std::fputs("\r\x1b[K", stderr);
    }
    BenchProgress(const BenchProgress&) = delete;
    BenchProgress& operator=(const BenchProgress&) = delete;

    void update(uint64_t elapsed_us, uint64_t operations) {
        const double seconds = static_cast<double>(std::min(elapsed_us, duration_us_)) / 1e6;
        const double rate = seconds > 0 ? static_cast<double>(operations) / seconds : 0;
        draw(elapsed_us > duration_us_ ? "waiting for outstanding operations and cleaning up"
                                       : str_format("%.1f s, %.0f operations/s", seconds, rate));
    }

 private:
    void draw(const std::string& state) {
        if (enabled_) std::fprintf(stderr, "\r%s: %s\x1b[K", what_.c_str(), state.c_str());
    }

    const std::string what_;
    const uint64_t duration_us_;
    const bool enabled_ = isatty(STDERR_FILENO) == 1;
};

// Returns the error if the workload could not be prepared.
pb::StatusCode measure(Client& client, BenchWorkload& workload, size_t clients, uint64_t duration_us) {
    Result<BenchRun> run = ClientStatus(pb::STATUS_INTERNAL);
    {
        BenchProgress progress(str_cat(workload.name(), " ", workload.kinds().front(), ", ", clients, " clients"),
                               duration_us);
        run = run_workload(client, workload, clients, duration_us,
                           [&progress](uint64_t elapsed_us, uint64_t count) { progress.update(elapsed_us, count); });
    }
    if (!run.ok()) {
        std::fprintf(stderr, "sandstore: bench %s: %s\n", workload.name().c_str(), run.text().c_str());
        return run.code();
    }
    std::fputs((FLAGS_json ? bench_json(*run) : bench_table_lines(*run)).c_str(), stdout);
    std::fflush(stdout);
    if (!run->first_error.empty()) {
        std::fprintf(stderr, "sandstore: bench: first error: %s\n", run->first_error.c_str());
    }
    return pb::STATUS_OK;
}

}  // namespace

int bench_command(int argc, char** argv) {
    const CommandSpec spec = bench_spec();
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& name = parsed.positionals.front();
    const uint64_t size = parse_size(FLAGS_bench_size).value_or(0);
    if ((name == "raft" || name == "kv") && (size < kRaftSizeMin || size > kRaftSizeMax)) {
        return usage_error(spec, str_cat("--size must be ", kRaftSizeMin, " to ", kRaftSizeMax, " bytes"));
    }
    if (!FLAGS_groups.empty() && name != "raft") return usage_error(spec, "--groups applies only to the raft workload");
    if (workloads_named(name, size).empty()) {
        return usage_error(spec, str_cat("unknown workload \"", name, "\": expected raft, kv, meta or io"));
    }
    const uint64_t duration_us = parse_duration_us(FLAGS_duration).value_or(0);
    warn_if_unoptimized();
    Client client(client_options_from_flags());
    if (!FLAGS_json) std::fputs(bench_table_head().c_str(), stdout);
    std::vector<std::pair<size_t, size_t>> runs;  // Workload and clients.
    for (size_t i = 0; i < workloads_named(name, size).size(); ++i) {
        for (const size_t clients : parse_numbers(FLAGS_clients, kClientsMax).value_or(std::vector<size_t>{})) {
            runs.emplace_back(i, clients);
        }
    }
    // Numbers of groups are compared: they meet the same machine when they come one after the other.
    if (!FLAGS_groups.empty()) std::ranges::stable_sort(runs, {}, &std::pair<size_t, size_t>::second);
    bool measured = true;
    for (const auto& [number, clients] : runs) {
        const std::unique_ptr<BenchWorkload> workload = std::move(workloads_named(name, size)[number]);
        const pb::StatusCode code = measure(client, *workload, clients, duration_us);
        if (code == pb::STATUS_EACCES) return 1;
        measured &= code == pb::STATUS_OK;
    }
    return measured ? 0 : 1;
}

}  // namespace sandstore
