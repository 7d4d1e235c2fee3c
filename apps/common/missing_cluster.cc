#include "apps/common/missing_cluster.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <string_view>
#include <thread>

#include "apps/common/client_flags.h"
#include "apps/common/exported_key.h"
#include "apps/common/files.h"
#include "apps/common/known_voters.h"
#include "apps/common/server_socket.h"
#include "apps/common/settings_file.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"

namespace sandstore {
namespace {

// Long enough for a node that a script has just started in the background.
constexpr std::chrono::milliseconds kDefaultPortsWait(1000);
constexpr std::chrono::milliseconds kDefaultPortsPause(50);
constexpr std::string_view kFlagsThatExpectCluster[] = {"timeout",          "wait",   "tls_ca",       "access_key",
                                                        "cluster_key_file", "config", "settings_file"};

std::atomic<bool> has_checked_default_ports = false;

bool uses_default_ports() {
    return command_takes_flag("servers") && FLAGS_servers.empty() && flag_value("search_url").empty() &&
           !process_environment().contains(kExportedKeyVariable);
}

bool has_reason_to_wait() {
    const auto is_set = [](std::string_view flag) {
        return command_takes_flag(flag) && flag_source(flag) != "default";
    };
    return exists(default_settings_path()) || !variables_naming_node().empty() ||
           std::ranges::any_of(kFlagsThatExpectCluster, is_set);
}

}  // namespace

std::string advice_without_cluster() {
    if (!uses_default_ports()) return "";
    return exists(default_settings_path())
               ? "No cluster responds on this machine. Start its node with `sudo systemctl start sandstore`, try one "
                 "with `sandstore demo`, or use `sandstore login`."
               : "No cluster responds on this machine. Start one with `sandstore demo`, or use `sandstore login` or "
                 "--servers.";
}

void print_cluster_advice(const std::string& advice) {
    static std::atomic<bool> is_printed = false;
    if (!advice.empty() && !is_printed.exchange(true)) std::fprintf(stderr, "sandstore: %s\n", advice.c_str());
}

void warn_without_cluster() {
    if (has_checked_default_ports.exchange(true) || !uses_default_ports()) return;
    if (!any_accepts_connection(servers_in(""))) print_cluster_advice(advice_without_cluster());
}

void demand_cluster() {
    if (has_checked_default_ports || !uses_default_ports()) return;
    if (has_reason_to_wait()) return warn_without_cluster();
    const auto deadline = std::chrono::steady_clock::now() + kDefaultPortsWait;
    while (!any_accepts_connection(servers_in(""))) {
        if (std::chrono::steady_clock::now() >= deadline) throw MissingCluster(advice_without_cluster());
        std::this_thread::sleep_for(kDefaultPortsPause);
    }
    has_checked_default_ports = true;
}

}  // namespace sandstore
