#include "apps/operator/command_record.h"

#include <cstdint>
#include <cstdio>
#include <utility>

#include "apps/operator/cluster_operator.h"

namespace sandstore {
namespace {

constexpr uint64_t kCommandRecordTimeoutUs = 10'000'000;

ClusterOperator quiet_operator(const std::vector<std::string>& servers) {
    return {servers, kCommandRecordTimeoutUs, [](const std::string&) {}};
}

}  // namespace

CommandRecord::CommandRecord(std::vector<std::string> servers, std::string id, const std::string& what,
                             const std::string& remedy)
    : servers_(std::move(servers)), id_(std::move(id)) {
    pb::UnfinishedCommand command;
    command.set_id(id_);
    command.set_what(what);
    command.set_remedy(remedy);
    ClusterOperator cluster = quiet_operator(servers_);
    is_denied_ = !cluster.record_command(command).empty() && cluster.was_denied();
}

void CommandRecord::finish() {
    if (is_denied_) return;
    const std::string problem = quiet_operator(servers_).dismiss_command(id_);
    if (problem.empty()) return;
    std::fprintf(stderr,
                 "warning: health may still list this command as unfinished (%s); run `sandstore cluster dismiss %s`\n",
                 problem.c_str(), id_.c_str());
}

}  // namespace sandstore
