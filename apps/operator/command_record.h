// Records in the root log that a command has begun, so that health shows it until it has finished
// (runtime/unfinished_commands.h). The record is a help for operators: the command runs without one if the cluster's
// feature level is too low, or the caller lacks the permission cluster:Repair.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

class CommandRecord {
 public:
    // Blocks for a few seconds at most. The arguments after `servers` are as in pb::UnfinishedCommand.
    CommandRecord(std::vector<std::string> servers, std::string id, const std::string& what, const std::string& remedy);

    // Call it when nothing is left to resume. Prints a warning if the record remains.
    void finish();

 private:
    const std::vector<std::string> servers_;
    const std::string id_;
    bool is_denied_ = false;
};

}  // namespace sandstore
