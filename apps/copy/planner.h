// Decides what a job does with each name, by merging the sorted listings of its ends. It changes nothing.
#pragma once

#include "apps/copy/external_sorter.h"
#include "apps/copy/report.h"

namespace sandstore {

struct CopyStep {
    // A phase starts when all steps of the one before have ended.
    enum Phase : char { kTransfer = 'a', kDelete, kFinish };
    enum Action : char {
        kMakeDirectory,
        kFile,  // Copies it, unless it is up to date.
        kLink,
        kRename,
        kRenamedWithParent,
        kRemove,
        kRemoveSilently,  // Only the directory above it is reported.
        kRemoveWithContents,
        kFinishDirectory,  // Sets its mode, time and attributes.
        kRemoveSourceDirectory,
    };

    Phase phase = kTransfer;
    Action action = kFile;
    std::string name;  // Relative to the job's ends.
    TreeEntry source;
    TreeEntry target;
};

// Steps by phase, and then in the order in which they were added.
struct CopyPlan {
    void add(const CopyStep& step);
    std::optional<CopyStep> take(CopyStep::Phase phase);  // Returns nothing at the end of the phase.

    ExternalSorter steps;
    uint64_t count = 0;
    uint64_t files = 0;
    uint64_t bytes = 0;
};

// Reports the entries that cannot be handled, and throws if the whole job is refused. `source_in_target` is the result
// of check_overlap().
CopyPlan plan_job(const CopyJob& job, const std::optional<std::string>& source_in_target, CopyReport& report);

}  // namespace sandstore
