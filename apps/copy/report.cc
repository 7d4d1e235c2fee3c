#include "apps/copy/report.h"

#include <unistd.h>

#include <array>

#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

std::string shown(std::string_view name) {
    return isatty(STDOUT_FILENO) == 1 ? one_line(name) : std::string(name);
}

void CopyReport::add(Event event, const std::string& name, uint64_t bytes) {
    const MutexLock lock(mutex_);
    counts_.copied += event <= kMoved;
    counts_.removed += event == kRemoved;
    counts_.skipped += event == kSkipped;
    counts_.unchanged += event == kUnchanged;
    counts_.bytes += bytes;
    const CopyOptions& options = job_.options;
    if (options.quiet || event == kUnchanged) return;
    const CopyEnd from = job_.from.at(name), to = job_.to.at(name);
    const char* mark = options.dry_run ? "(dryrun) " : "";
    if (!job_.has_bucket()) {
        if (!options.verbose && !options.dry_run) return;
        constexpr std::array kVerbs = {"copied ", "linked ", "moved ", "removed ", "skipped "};
        std::string path = event == kSkipped ? from.path : to.path;
        if (path.ends_with('/')) path.pop_back();
        return print(stdout, str_cat(options.summarizes && job_.is_tree ? "" : mark, kVerbs[event], shown(path)));
    }
    if (event == kSkipped) return print(stderr, one_line(str_cat("warning: skipped ", from.text(), ": not a file")));
    if (event == kRemoved) return print(stdout, one_line(str_cat(mark, "delete: ", to.text())));
    if (from.is_stream() || to.is_stream()) return;
    const char* verb = event == kMoved ? "move" : !from.is_bucket() ? "upload" : to.is_bucket() ? "copy" : "download";
    print(stdout, one_line(str_cat(mark, verb, ": ", from.text(), " to ", to.text())));
}

void CopyReport::fail(const std::string& name, const std::string& why) {
    const MutexLock lock(mutex_);
    ++counts_.failed;
    const std::string subject = !name.empty() ? name : (job_.is_removal() ? job_.to : job_.from).text();
    std::fflush(stdout);
    const std::string head = !job_.has_bucket()                ? "sandstore: "
                             : why.starts_with(subject + ": ") ? "failed: "
                                                               : str_cat("failed: ", subject, ": ");
    print(stderr, one_line(head + why));
}

void CopyReport::warn_not_overwritten(const std::string& name) {
    const MutexLock lock(mutex_);
    print(stderr, one_line(str_cat("warning: ", job_.to.at(name).text(),
                                   " differs from its source, and was not replaced; use --overwrite")));
}

bool CopyReport::has_failures() const {
    const MutexLock lock(mutex_);
    return counts_.failed != 0;
}

void CopyReport::print(FILE* stream, const std::string& line) const {
    if (bar_) std::fputs("\r\033[K", stderr);  // The bar is drawn again below the line.
    std::fprintf(stream, "%s\n", line.c_str());
}

void CopyReport::start_progress(uint64_t files, uint64_t bytes) {
    const MutexLock lock(mutex_);
    if (job_.has_bucket() && !job_.options.quiet && isatty(STDERR_FILENO) == 1)
        bar_.emplace(str_cat(files, files == 1 ? " object" : " objects"), bytes);
}

void CopyReport::add_progress(uint64_t bytes) {
    const MutexLock lock(mutex_);
    if (bar_) bar_->update(done_bytes_ += bytes);
}

CopyCounts CopyReport::finish() {
    const MutexLock lock(mutex_);
    const auto& [copied, bytes, unchanged, skipped, removed, failed] = counts_;
    if (!job_.has_bucket() && job_.is_tree && job_.options.summarizes && !job_.options.quiet) {
        print(stdout, str_cat(job_.options.dry_run ? "dry run: " : "", copied, " copied (", format_bytes(bytes), "), ",
                              unchanged, " unchanged, ", removed, " removed",
                              skipped == 0 ? "" : str_cat(", ", skipped, " skipped (devices, pipes, sockets)")));
    }
    if (failed != 0) throw IncompleteJob(str_cat(failed, " of ", failed + copied + removed, " failed"));
    return counts_;
}

}  // namespace sandstore
