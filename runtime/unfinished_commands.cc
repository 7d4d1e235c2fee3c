#include "runtime/unfinished_commands.h"

#include <algorithm>

#include "runtime/features/membership.h"
#include "runtime/text.h"

namespace sandstore {

std::string plan_unfinished_command(const pb::UnfinishedCommand& command, pb::RaftConfiguration* planned) {
    if (planned->feature_level() < feature::kCommandRecords) {
        return str_cat("recording a command requires feature level ", feature::kCommandRecords,
                       " (`sandstore cluster raise-features`)");
    }
    // The texts are printed on the terminals of operators.
    const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
    if (command.id().empty() || command.ByteSizeLong() > kUnfinishedCommandBytesMax ||
        !std::ranges::all_of(command.id() + command.what() + command.remedy(), is_printable)) {
        return "the record of the command is not valid";
    }
    auto& records = *planned->mutable_unfinished_commands();
    const auto known = std::ranges::find(records, command.id(), &pb::UnfinishedCommand::id);
    if (known != records.end()) records.erase(known);
    if (command.what().empty()) return "";
    if (records.size() >= kUnfinishedCommandsMax) {
        return str_cat("too many unfinished commands (limit ", kUnfinishedCommandsMax, "); see `sandstore status`");
    }
    *records.Add() = command;
    return "";
}

}  // namespace sandstore
