#include "apps/copy/planner.h"

#include "apps/common/remote_path.h"
#include "apps/copy/copier.h"
#include "apps/copy/guards.h"
#include "apps/copy/tree_cursor.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kPlannedNameBytesMax = 4096;           // PATH_MAX. It bounds the recursion.
constexpr uint64_t kFirstStepNumber = 100'000'000'000;  // All have as many digits, so they sort as text.
constexpr const char* kLinkToTarget = "is a symbolic link to its destination, which was therefore not replaced";

// An empty object that stands for a directory.
bool is_directory_marker(const std::string& name, const TreeEntry& entry) {
    return entry.is_file() && entry.size == 0 && (name.empty() || name.ends_with('/'));
}

// Returns an entry that does not exist if the link dangles or cannot be followed.
TreeEntry behind_link(const CopyEnd& link) {
    try {
        return link.find(true);
    } catch (const PathError& error) {
        if (error.code != pb::STATUS_ELOOP && error.code != pb::STATUS_EACCES) throw;
        return {};
    }
}

bool is_link_to(const CopyEnd& link, const TreeEntry& source, const TreeEntry& target) {
    return source.is_link() && target.exists() && is_same_file(behind_link(link), target);
}

// Without the permission to list, a missing key is denied like one that exists.
bool may_exist(const CopyEnd& file) {
    try {
        return file.find().exists();
    } catch (const std::runtime_error& why) {
        if (!file.is_bucket() || file.tree->copier()->is_outage(why) || is_interrupted()) throw;
        return true;
    }
}

// The functions that return a bool say whether nothing is left behind: in the source of a move, or else in a
// directory that is being removed.
class CopyPlanner {
 public:
    CopyPlanner(const CopyJob& job, std::optional<std::string> source_in_target, CopyReport& report)
        : job_(job), source_in_target_(std::move(source_in_target)), report_(report) {}

    CopyPlan run() {
        job_.is_tree ? plan_top() : plan_single_file();
        if (has_deletions_ && !has_source_ && !options_.allows_empty_source && !report_.has_failures()) {
            throw PathError(job_.from.text(),
                            "the source is empty, so --delete would delete everything in the destination; use `rm` if "
                            "you intend that");
        }
        plan_.steps.finish();
        return std::move(plan_);
    }

 private:
    using enum CopyStep::Phase;
    using enum CopyStep::Action;

    void plan_single_file() {
        const std::string name = base_name((job_.is_removal() ? job_.to : job_.from).path);
        if (job_.destroys() ? filter_.spares(name) : filter_.skips(name)) return;
        if (job_.is_removal()) return plan_.add({kDelete, kRemove, "", {}, {}});
        TreeEntry source = options_.moves ? job_.from.find() : TreeEntry();
        if (!source.exists()) source = job_.from.tree->describe(job_.from.path);
        const TreeEntry target = job_.to.is_bucket() ? TreeEntry() : job_.to.find(!options_.moves);
        if (source.is_directory() || target.is_directory())
            throw PathError((source.is_directory() ? job_.from : job_.to).path, ClientStatus(pb::STATUS_EISDIR));
        if (is_link_to(job_.from, source, target)) throw PathError(job_.from.path, kLinkToTarget);
        if (job_.renames) return add({kTransfer, kRename, "", source, target});
        if ((job_.to.is_local() || job_.to.tree == job_.from.tree) && is_same_file(source, target))
            throw PathError(job_.to.path, "is the same file as " + job_.from.text());
        const bool moves_link = source.is_link() && !job_.has_bucket();
        if (options_.moves && ((!source.is_file() && !moves_link) || (target.exists() && target.type != source.type)))
            throw PathError(job_.from.text(), "mv supports only regular files as source or destination");
        add({kTransfer, moves_link ? kLink : kFile, "", source, target});
    }

    void plan_top() {
        TreeEntry source, target;
        source.type = target.type = pb::FILE_TYPE_DIRECTORY;
        const auto plain = [](const CopyEnd& end) {
            return end.path.substr(0, std::max<size_t>(end.path.size() - 1, 1));
        };
        if (!job_.to.is_bucket()) target = job_.to.tree->find(plain(job_.to), true);
        if (job_.is_removal()) return static_cast<void>(plan_extra("", target, kDelete, kRemove));
        if (!job_.from.is_bucket()) source = job_.from.tree->describe(plain(job_.from));
        if (!source.is_directory() || (target.exists() && !target.is_directory()))
            throw PathError(plain(source.is_directory() ? job_.to : job_.from), ClientStatus(pb::STATUS_ENOTDIR));
        // Uploading needs no permission to list.
        const bool lists_target = !job_.to.is_bucket() || options_.comparison != CopyComparison::kNever;
        plan_directory("", source, lists_target ? target : TreeEntry());
    }

    static std::string as_prefix(const std::string& name) { return name.empty() ? "" : name + "/"; }

    void add(const CopyStep& step) {
        if (source_in_target_ && step.name.starts_with(*source_in_target_) && may_exist(job_.to.at(step.name)))
            refuse_overlap(job_);
        plan_.add(step);
    }

    bool fail(const CopyEnd& end, const std::string& name, std::string_view why) {
        report_.fail(name, str_cat(end.path, name, ": ", why));
        return false;
    }

    bool enter(TreeCursor& cursor, const std::string& name, const TreeEntry& directory) {
        const bool is_source = &cursor == &sources_;
        const CopyEnd& end = is_source ? job_.from : job_.to;
        if (name.size() > kPlannedNameBytesMax) return fail(end, name, "directories are nested too deeply");
        const CopyEnd inner = end.at(as_prefix(name));
        if (directory.is_mount_point && !job_.is_removal() &&
            check_overlap(job_, is_source ? inner : job_.from, is_source ? job_.to : inner))
            refuse_overlap(job_);
        try {
            cursor.enter(as_prefix(name));
            return true;
        } catch (const std::runtime_error& why) {
            if (name.empty() || is_interrupted() || (end.is_bucket() && end.tree->copier()->is_outage(why))) throw;
            report_.fail(name, why.what());
            return false;
        }
    }

    // One side may be absent, or an ordinary bucket, whose keys follow without an entry for their directory.
    bool plan_directory(const std::string& name, const TreeEntry& source, const TreeEntry& target) {
        const std::string prefix = as_prefix(name);
        const bool stays = job_.keeps_directories || (name.empty() && job_.keeps_top) || source.is_mount_point;
        if (job_.renames && !target.exists() && !stays && filter_.is_empty()) return plan_rename(name, source);
        if ((source.is_directory() && !enter(sources_, name, source)) ||
            (target.is_directory() && !enter(targets_, name, target))) {
            for (TreeCursor* cursor : {&sources_, &targets_}) {
                while (cursor->has_next(prefix)) cursor->take(std::string(cursor->name()));
            }
            return false;
        }
        if (!job_.has_bucket() && !target.exists()) plan_.add({kTransfer, kMakeDirectory, name, source, {}});
        bool is_emptied = !stays && !filter_.spares(prefix);
        while (sources_.has_next(prefix) || targets_.has_next(prefix)) {
            throw_if_interrupted();
            const bool is_source_first = sources_.has_next(prefix) &&
                                         (!targets_.has_next(prefix) || path_less(sources_.name(), targets_.name()));
            const std::string next((is_source_first ? sources_ : targets_).name());
            const auto plan = job_.has_bucket() ? &CopyPlanner::plan_with_bucket : &CopyPlanner::plan_between_files;
            is_emptied &= (this->*plan)(next, sources_.take(next), targets_.take(next));
        }
        // Last, because the changes inside move its time, and its mode may forbid them.
        if (!job_.has_bucket() && (!target.exists() || (!name.empty() && !options_.moves)))
            plan_.add({kFinish, kFinishDirectory, name, source, target});
        if (options_.moves && is_emptied && !job_.from.is_bucket())
            plan_.add({kFinish, kRemoveSourceDirectory, name, source, {}});
        return is_emptied;
    }

    bool plan_rename(const std::string& name, const TreeEntry& directory) {
        add({kTransfer, kRename, name, directory, {}});
        if (!options_.follows_aws_cli) return true;  // The AWS CLI prints each file.
        for (enter(sources_, name, directory); sources_.has_next(as_prefix(name));) {
            const std::string next(sources_.name());
            const TreeEntry entry = sources_.take(next);
            if (entry.is_directory()) enter(sources_, next, entry);
            if (entry.is_file()) plan_.add({kTransfer, kRenamedWithParent, next, entry, {}});
        }
        return true;
    }

    bool is_excluded(const std::string& name, const TreeEntry& source) const {
        if (source.is_directory()) return filter_.prunes(name + "/");
        return options_.moves ? filter_.spares(name) : filter_.skips(name);
    }

    bool plan_between_files(const std::string& name, TreeEntry source, TreeEntry target) {
        if (!source.exists()) return !options_.deletes || plan_extra(name, target, kDelete, kRemove);
        if (is_excluded(name, source)) return false;
        has_source_ = true;
        if (!source.is_directory() && !source.is_file() && !source.is_link() && !job_.renames) return skip(name, false);
        if (target.exists() && target.type != source.type) {
            if (options_.moves && (source.is_directory() || target.is_directory() || !job_.renames))
                return fail(job_.to, name, "exists, and is another type of file than the source");
            if (target.is_directory() && !options_.deletes)
                return fail(job_.to, name, "the destination is a directory (--delete removes it and its contents)");
            if (source.is_link() && !behind_link(job_.from.at(name)).exists()) return skip(name, true);
            if (is_link_to(job_.from.at(name), source, target)) return fail(job_.from, name, kLinkToTarget);
            if (source_in_target_ &&
                (source_in_target_->starts_with(name + "/") || name.starts_with(*source_in_target_)))
                refuse_overlap(job_);
            if (!job_.renames && !plan_extra(name, std::exchange(target, {}), kTransfer, kRemove))
                return fail(job_.to, name, "cannot be replaced; it is excluded or may contain excluded files");
        }
        if (source.is_directory()) return plan_directory(name, source, target);
        add({kTransfer, job_.renames ? kRename : source.is_link() ? kLink : kFile, name, std::move(source), target});
        return true;
    }

    // A bucket has only files, so links to files are followed, and directories are neither copied nor removed.
    bool plan_with_bucket(const std::string& name, TreeEntry source, TreeEntry target) {
        const std::string prefix = name + "/";
        if (!source.is_directory() && !target.is_directory() && filter_.skips(name) && !sources_.has_next(prefix) &&
            !targets_.has_next(prefix))
            return !source.exists();
        if (target.is_link()) follow(job_.to.at(name), &target);
        const bool has_contents = source.is_directory() || sources_.has_next(prefix);
        const bool is_leaf = source.exists() && !source.is_directory();
        // Nothing is written through a link, which could lead anywhere.
        if (!job_.to.is_bucket() && has_contents && !target.is_directory() && (target.exists() || is_leaf) &&
            (obstacle_.empty() || !name.starts_with(obstacle_)))
            obstacle_ = prefix;
        if (is_leaf) return plan_object(name, std::move(source), target);
        if (options_.deletes && target.is_file() && !is_directory_marker(name, target))
            plan_extra(name, target, kDelete, kRemove);
        if (!source.is_directory() && !(target.is_directory() && (has_contents || options_.deletes))) return true;
        return !filter_.prunes(prefix) && plan_directory(name, source, target);
    }

    bool plan_object(const std::string& name, TreeEntry source, const TreeEntry& target) {
        if (is_excluded(name, source) || (source.is_link() && filter_.prunes(name + "/"))) return false;
        const bool is_marker = is_directory_marker(name, source);
        if (is_marker && !options_.migrates && (!options_.moves || options_.follows_aws_cli)) return true;
        if (source.is_link() && !options_.moves && follow(job_.from.at(name), &source).is_directory())
            return fail(job_.from, name, "is a directory or a link to one (see --exclude)");
        if (!source.is_file()) return skip(name, target.exists() || targets_.has_next(name + "/"));
        const std::string file = is_marker ? name + "file" : name;
        if (!job_.to.is_bucket() && !is_valid_file_name(file))
            return fail(job_.from, name, "the key is not a valid file name; copy it separately under another name");
        if (!obstacle_.empty() && name.starts_with(obstacle_))
            return fail(job_.to, name, "a file or a symbolic link is in the place of its directory");
        if (target.is_directory()) {
            fail(job_.to, name, "Is a directory");
            plan_directory(name, {}, target);  // The source may also have keys below this one.
            return false;
        }
        const bool has_no_key = name.empty() && job_.to.path.find('/') + 1 == job_.to.path.size();
        if (is_marker && (!job_.to.is_bucket() || has_no_key)) {
            if (!job_.to.is_bucket()) plan_.add({kTransfer, kMakeDirectory, name, {}, {}});
            if (options_.moves) plan_.add({kFinish, kRemoveSourceDirectory, name, source, {}});
            return true;
        }
        if (has_no_key) return fail(job_.to, name, "an object key must not be empty");
        has_source_ = true;
        add({kTransfer, kFile, name, std::move(source), target});
        return true;
    }

    // Replaces `*entry` if the link leads to a regular file. Returns what it leads to.
    static TreeEntry follow(const CopyEnd& link, TreeEntry* entry) {
        TreeEntry found = behind_link(link);
        found.is_followed_link = true;
        if (found.is_file()) *entry = found;
        return found;
    }

    // The disk behind a dangling link may only be unmounted, and then the destination has the last copy.
    bool skip(const std::string& name, bool has_copy) {
        if (has_copy) return fail(job_.from, name, "is a dangling link or a special file; its earlier copy was kept");
        if (options_.moves) return fail(job_.from, name, "mv supports only regular files here");
        if (job_.has_bucket()) job_.from.at(name).find(true);  // Throws if a file may be there, but is out of reach.
        report_.add(CopyReport::kSkipped, name);
        return false;
    }

    // Removes an entry of the destination, except what the filter spares and the directories above that.
    bool plan_extra(const std::string& name, const TreeEntry& target, CopyStep::Phase phase, CopyStep::Action action) {
        const std::string prefix = as_prefix(name);
        bool is_gone = !filter_.spares(target.is_directory() ? prefix : name);
        if (target.is_directory()) {
            const bool is_one = filter_.is_empty() && !job_.has_bucket() && !(job_.is_removal() && options_.dry_run);
            if (is_one && job_.to.tree == job_.cluster) {
                action = kRemoveWithContents;
            } else if (filter_.prunes(prefix) || !enter(targets_, name, target)) {
                return false;
            }
            while (targets_.has_next(prefix)) {
                const std::string next(targets_.name());
                is_gone &= plan_extra(next, targets_.take(next), phase, is_one ? kRemoveSilently : kRemove);
            }
            if (job_.to.is_bucket()) return is_gone;
        }
        has_deletions_ |= is_gone && !job_.is_removal();
        if (is_gone) plan_.add({phase, action, name, {}, target});
        return is_gone;
    }

    const CopyJob& job_;
    const CopyOptions& options_ = job_.options;
    const PathFilter& filter_ = job_.filter;
    const std::optional<std::string> source_in_target_;
    CopyReport& report_;
    TreeCursor sources_{job_.from};
    TreeCursor targets_{job_.to};
    CopyPlan plan_;
    std::string obstacle_;  // The latest prefix that is no directory in the destination.
    bool has_source_ = false;
    bool has_deletions_ = false;
};

}  // namespace

void CopyPlan::add(const CopyStep& step) {
    std::string value(1, step.action);
    append_tree_entry(step.source, &value);
    append_tree_entry(step.target, &value);
    steps.add(static_cast<char>(step.phase) + str_cat(kFirstStepNumber + count++), value + step.name);
    files += step.action == CopyStep::kFile;
    bytes += step.action == CopyStep::kFile ? step.source.size : 0;
}

std::optional<CopyStep> CopyPlan::take(CopyStep::Phase phase) {
    if (steps.empty() || steps.key()[0] != phase) return std::nullopt;
    std::string_view rest = steps.value().substr(1);
    CopyStep step{phase, CopyStep::Action{steps.value()[0]}, "", take_tree_entry(&rest), take_tree_entry(&rest)};
    step.name = rest;
    steps.pop();
    return step;
}

CopyPlan plan_job(const CopyJob& job, const std::optional<std::string>& source_in_target, CopyReport& report) {
    return CopyPlanner(job, source_in_target, report).run();
}

}  // namespace sandstore
