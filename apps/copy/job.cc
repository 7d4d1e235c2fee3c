#include "apps/copy/job.h"

#include <filesystem>

#include "apps/common/remote_path.h"
#include "apps/copy/executor.h"
#include "apps/copy/guards.h"

namespace sandstore {
namespace {

// How a pattern may spell the directories of the job.
std::vector<std::string> spellings_of_ends(const CopyJob& job) {
    std::vector<std::string> spellings;
    for (const CopyEnd& given : {job.from, job.to}) {
        if (given.tree == nullptr) continue;
        const CopyEnd end = job.is_tree ? given : given.parent();
        std::error_code ignored;
        const std::string path = end.is_local() ? std::filesystem::absolute(end.path, ignored).string() : end.path;
        spellings.push_back(end.text());
        for (std::string rest = tidy_path(path) + "/"; !rest.empty(); rest.erase(0, rest.find('/') + 1))
            spellings.push_back(rest);
    }
    return spellings;
}

}  // namespace

CopyCounts run_job(CopyJob job) {
    const CopyOptions& options = job.options;
    if (job.destroys()) check_patterns_can_spare(options.exclude);
    job.filter = PathFilter(options.exclude, options.include, !options.follows_aws_cli, spellings_of_ends(job));
    job.keeps_top = job.keeps_directories = options.follows_aws_cli && job.from.is_local();
    CopyReport report(job);
    std::optional<std::string> source_in_target;
    if (!job.is_removal() && job.is_tree) source_in_target = check_overlap(job, job.from, job.to);
    if (options.moves) choose_rename(&job);
    CopyPlan plan = plan_job(job, source_in_target, report);
    execute_plan(job, plan, report);
    return report.finish();
}

}  // namespace sandstore
