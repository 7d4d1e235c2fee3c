// A node, assembled: one event loop with its actors, ports and servers.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "apps/common/node_options.h"
#include "runtime/logging.h"
#include "runtime/metrics.h"
#include "runtime/task.h"

namespace sandstore {

class ServiceNotifier;
class SettingsReload;
struct NodeStart;

class Node {
 public:
    // Until run(), a SIGHUP is then remembered instead of ending the process.
    static void defer_reloads();

    Node(NodeOptions options, Logger& logger, SettingsReload& settings, const ServiceNotifier& notifier,
         const NodeStart* start);  // Null: the next start is not checked.
    ~Node();  // After stop(), exits the process with status 0 if the disks would delay it beyond a second.
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // Takes the data directory and the ports, and begins. Empty when it worked, else a sentence for the operator.
    [[nodiscard]] std::string start();
    // Serves until stop() or SIGTERM or SIGINT: empty; or until it must not go on: the reason.
    [[nodiscard]] std::string run();
    // Ends run() gracefully: finishes serving (graceful_stop.h), hands leadership over, and writes queued messages.
    void stop();

 private:
    struct Parts;
    std::string listen();                            // On both ports. As start().
    uint64_t time_left_us(uint64_t limit_us) const;  // Of `limit_us` since serving ended; at least 1.
    Task<> shut_down();
    void hand_over(uint32_t group);
    void end_hand_over_step();
    void drain();
    void reload();
    void change_disk_key();
    void look_at_disk_key();
    void report_disk_key(const std::string& state);
    void look_at_directory();
    NodeOptions options_;
    Logger& logger_;
    SettingsReload& settings_;
    const ServiceNotifier& notifier_;
    const NodeStart* const start_;
    MetricsRegistry metrics_;
    std::unique_ptr<Parts> parts_;
};

}  // namespace sandstore
