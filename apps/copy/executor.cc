#include "apps/copy/executor.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <thread>

#include "actors/fs/move_names.h"
#include "apps/copy/copied_metadata.h"
#include "apps/copy/copier.h"
#include "apps/copy/file_writers.h"
#include "apps/copy/guards.h"
#include "apps/copy/interruption.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

constexpr size_t kBatchStepsMax = 1000;
constexpr uint64_t kBatchBytesMax = 1 << 30;  // A move needs about so much space twice.
// A writer that cannot be seen, as on another machine, has this long to show itself before its file is deleted.
constexpr std::chrono::seconds kQuietPeriod(1);
// How long a move waits for the mounts to report their writers. A later report still brings the file back.
constexpr std::chrono::seconds kMountsWaitMax(5);
constexpr std::chrono::milliseconds kMountsPollInterval(20);

class CopyExecutor {
 public:
    CopyExecutor(const CopyJob& job, CopyReport& report) : job_(job), report_(report) {
        if (!options_.moves || job.renames) return;
        writers_.emplace();
        const StorageLocation source = job.from.tree->locate(job.from.parent().path, options_.has_servers);
        sees_locks_ = source.service == StorageLocation::kOwnCluster;
    }

    void run(CopyPlan& plan) {
        for (const CopyStep::Phase phase : {CopyStep::kTransfer, CopyStep::kDelete, CopyStep::kFinish}) {
            // A file that could not be read or copied may be the new name of one that seems to be extra.
            const bool is_held_back = phase == CopyStep::kDelete && !job_.is_removal() && report_.has_failures();
            Steps batch;
            uint64_t bytes = 0;
            while (std::optional<CopyStep> step = plan.take(phase)) {
                if (is_held_back) continue;
                bytes += batch.emplace_back(std::move(*step)).source.size;
                if (batch.size() < kBatchStepsMax && bytes < kBatchBytesMax) continue;
                run_batch(std::exchange(batch, {}));
                bytes = 0;
            }
            run_batch(std::move(batch));
        }
    }

 private:
    using Steps = std::vector<CopyStep>;
    using Identity = std::pair<uint64_t, uint64_t>;  // Device and inode.
    using Work = void (CopyExecutor::*)(const CopyStep&, FileCopy&);

    void run_batch(Steps batch) {
        const std::unique_ptr<Copier, void (*)(Copier*)> drain(copier_, [](Copier* each) { each->end_copies(); });
        for_each(std::move(batch), &CopyExecutor::perform);
        if (copier_ != nullptr) copier_->end_copies();
        for_each(std::exchange(retries_, {}), &CopyExecutor::copy_content);
        Steps copied = take_copied();
        flush_directories(copied);
        for_each(std::move(copied), &CopyExecutor::remove_source);
        const Steps removed = take_removed();
        if (!removed.empty()) await_mounts(removed);
        std::set<std::string> directories;
        for (const CopyStep& step : removed) directories.insert(job_.from.at(step.name).parent().path);
        for_each(removed, &CopyExecutor::confirm_move);
        for (const std::string& directory : directories) job_.from.tree->prune(directory);
    }

    Steps take_copied() {
        const MutexLock lock(mutex_);
        return std::exchange(copied_, {});
    }
    Steps take_removed() {
        const MutexLock lock(mutex_);
        return std::exchange(removed_, {});
    }

    void flush_directories(const Steps& copied) {
        std::set<uint64_t> flushed;  // Devices.
        partly_flushed_.clear();
        for (const CopyStep& step : copied) {
            const CopyEnd directory = job_.to.at(step.name).parent();
            if (!directory.is_local() || partly_flushed_.contains(directory.path)) continue;
            const uint64_t device = directory.find().device;
            if (flushed.contains(device) || files_->flush(directory.path)) {
                flushed.insert(device);
            } else {
                partly_flushed_.insert(directory.path);
            }
        }
    }

    void await_mounts(const Steps& removed) {
        if (!sees_locks_) return std::this_thread::sleep_for(kQuietPeriod);
        std::set<uint64_t> inodes;
        for (const CopyStep& step : removed) inodes.insert(step.source.inode);
        const auto deadline = std::chrono::steady_clock::now() + (has_silent_mount_ ? kQuietPeriod : kMountsWaitMax);
        while (!job_.cluster->are_removals_seen(inodes) && !is_interrupted()) {
            if (std::chrono::steady_clock::now() >= deadline) {
                has_silent_mount_ = true;
                return;
            }
            std::this_thread::sleep_for(kMountsPollInterval);
        }
    }

    void for_each(Steps steps, Work work) {
        const size_t threads = job_.has_bucket() ? options_.threads : 1;
        const auto is_small = [&](const CopyStep& step) {
            return threads == 1 ||
                   (job_.is_tree && step.source.size <= options_.large_file_bytes && step.phase != CopyStep::kFinish);
        };
        const size_t small = steps.size() - std::ranges::stable_partition(steps, is_small).size();
        in_parallel(small, threads, [&](size_t i) { attempt(work, steps[i], 1); });
        in_parallel(steps.size() - small, 1, [&](size_t i) { attempt(work, steps[small + i], threads); });
    }

    void attempt(Work work, const CopyStep& step, size_t threads) {
        if (is_blocked(step.name)) return;
        FileCopy file{options_, job_.from.at(step.name), job_.to.at(step.name), step.source, step.target};
        file.replaces = job_.is_tree ? !options_.in_place : options_.moves;
        file.threads = threads;
        file.progress = [this](uint64_t bytes) { report_.add_progress(bytes); };
        try {
            (this->*work)(step, file);
            // A mount caches names, and learns of a rename a moment later. Opening a name makes it ask at once.
            for (const std::string& top : job_.mounted_paths) {
                if (!step.source.is_file() && !step.source.is_directory()) break;
                const int opened = ::open((top + step.name).c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
                if (opened >= 0) ::close(opened);
            }
        } catch (const std::runtime_error& why) {
            if (copier_ != nullptr && copier_->is_outage(why)) throw;
            report_.fail(step.name, why.what());
            if (!job_.has_bucket() && step.phase == CopyStep::kTransfer && !step.source.is_file())
                blocked_.insert(step.name);
        }
    }

    bool is_blocked(std::string name) const {
        if (blocked_.empty()) return false;
        for (; !blocked_.contains(name); name.resize(name.find('/') == std::string::npos ? 0 : name.rfind('/'))) {
            if (name.empty()) return false;
        }
        return true;
    }

    void perform(const CopyStep& step, FileCopy& file) {
        const bool is_new_top = step.name.empty() && step.phase == CopyStep::kTransfer && !step.target.exists();
        if (is_new_top && acts_ && files_ != nullptr && options_.makes_parents) {
            const CopyEnd parent = CopyEnd{files_, file.to.path.substr(0, file.to.path.size() - 1)}.parent();
            if (!parent.find(true).exists()) files_->make_directory(parent.path);
        }
        switch (step.action) {
            case CopyStep::kFile:
                return keeps_facts_ ? update_file_or_hard_link(step, file) : update_file(step, file);
            case CopyStep::kLink:
                return update_link(step, file);
            case CopyStep::kRename:
            case CopyStep::kRenamedWithParent:
                return rename(step, file);
            case CopyStep::kRemove:
            case CopyStep::kRemoveSilently:
            case CopyStep::kRemoveWithContents:
                return remove_target(step, file);
            case CopyStep::kMakeDirectory:
            case CopyStep::kFinishDirectory:
                return acts_ ? update_directory(step, file) : void();
            case CopyStep::kRemoveSourceDirectory:
                if (acts_ && !report_.has_failures()) file.from.tree->remove_moved(file.from.path, file.source);
        }
    }

    void update_directory(const CopyStep& step, const FileCopy& file) {
        const std::string& path = file.to.path;
        const bool is_top = step.name.empty() && !options_.moves;
        const bool sets_mode = is_top ? options_.sets_top_mode : !options_.in_place || !file.target.has_attributes;
        if (step.action == CopyStep::kMakeDirectory) {
            files_->make_directory(path);
            // The contents of a private directory are not exposed while they arrive.
            if (keeps_facts_ && sets_mode && (file.source.mode & 05) != 05) files_->set_facts(path, 0700, {});
            return;
        }
        if (job_.renames) job_.cluster->take_owner(path, file.source);
        copy_attributes(file);
        set_facts(file, sets_mode, is_top ? std::nullopt : std::optional(file.source.modified()));
    }

    void set_facts(const FileCopy& file, bool sets_mode, std::optional<FileTime> modified) {
        if (sets_mode) {
            files_->set_facts_of_copy(file.to.path, file.source.mode, modified, file.source.ownership());
        } else if (modified) {
            files_->set_facts(file.to.path, std::nullopt, modified);
        }
    }

    void copy_attributes(const FileCopy& file) {
        if (!file.source.has_attributes) return;
        apply_attributes(*files_, file.to.path, file.from.tree->files()->read_attributes(file.from.path),
                         file.source.ownership());
    }

    void rename(const CopyStep& step, const FileCopy& file) {
        if (acts_ && step.action == CopyStep::kRename) {
            job_.cluster->rename(file.from.path, file.to.path, file.target.exists());
            // A rename between two hard links of one file does nothing.
            if (file.source.inode == file.target.inode && file.from.find().links > 1)
                files_->remove(file.from.path, file.source);
        }
        if (acts_ && file.source.is_file() && !options_.content_type.empty())
            apply_attributes(*files_, file.to.path, {{"user.s3.content-type", options_.content_type}});
        if (!file.source.is_directory() || !options_.follows_aws_cli) report_.add(CopyReport::kMoved, step.name);
    }

    void update_link(const CopyStep& step, const FileCopy& file) {
        const std::string wanted = file.from.tree->files()->read_link(file.from.path);
        if (file.target.exists() && files_->read_link(file.to.path) == wanted)
            return done(CopyReport::kUnchanged, step, file);
        check_may_overwrite(step, file);
        if (acts_) files_->make_link(wanted, file.to.path, false);
        done(CopyReport::kLinked, step, file);
    }

    // Names of one source file become names of one copy, and different sources never overwrite each other.
    void update_file_or_hard_link(const CopyStep& step, FileCopy& file) {
        const Identity source{file.source.device, file.source.inode}, target{file.target.device, file.target.inode};
        if (const auto first = first_copies_.find(source); first != first_copies_.end()) {
            if (first->second.kept == target) return done(CopyReport::kUnchanged, step, file);
            check_may_overwrite(step, file);
            try {
                if (acts_) files_->make_link(first->second.path, file.to.path, true);
                return done(CopyReport::kLinked, step, file);
            } catch (const PathError&) {  // As across file systems. The content is copied instead.
            }
        }
        const uint32_t mode = mode_for_copy(file.source.mode, file.source.ownership(), file.target.ownership());
        const bool has_same_facts = mode == file.target.mode && file.source.modified() == file.target.modified();
        // Another name of a different file's copy may stay so only while the two are alike.
        const auto used = used_targets_.find(target);
        const bool is_used = used != used_targets_.end();
        const bool may_stay =
            !is_used || (used->second && has_same_facts && file.source.links == 1 && !file.source.has_attributes);
        const bool stays = may_stay && is_current(file);
        if (file.target.links > 1) used_targets_.emplace(target, stays && has_same_facts);
        if (stays) {
            if (acts_ && !job_.filter.spares(step.name)) {
                copy_attributes(file);
                if (!has_same_facts) set_facts(file, true, file.source.modified());
            }
            done(CopyReport::kUnchanged, step, file);
        } else {
            check_may_overwrite(step, file);
            file.replaces |= is_used;
            const auto on_end = [this, step, file](bool is_copied) {
                is_copied ? done(CopyReport::kCopied, step, file) : retries_.push_back(step);
            };
            // Later names depend on the outcome for a file that has several.
            const bool may_overlap = acts_ && job_.is_tree && file.source.links == 1 && file.target.links == 1;
            if (!may_overlap || !copier_->begin_copy(file, on_end)) copy_content(step, file);
        }
        if (file.source.links > 1) first_copies_[source] = {file.to.path, stays ? std::optional(target) : std::nullopt};
    }

    void update_file(const CopyStep& step, FileCopy& file) {
        using enum Copier::Metadata;
        const bool has_content = is_current(file);
        const Copier::Metadata metadata = has_content && options_.migrates ? copier_->compare_metadata(file) : kSame;
        if (has_content && metadata != kOtherHeaders) {
            if (metadata == kOtherTags && acts_) copier_->copy_tags(file);
            if (options_.inspect) options_.inspect(file);
            file.progress(file.source.size);
            return report_.add(metadata == kSame ? CopyReport::kUnchanged : CopyReport::kCopied, step.name);
        }
        if (!options_.overwrites && file.target.exists()) {
            file.progress(file.source.size);
            return report_.warn_not_overwritten(step.name);
        }
        // Times may be whole seconds. Within one second, the content is protected and the headers are updated.
        if (options_.keeps_newer && file.target.exists() &&
            file.target.modified_us >= file.source.modified_us + (has_content ? 1 : 0))
            throw std::runtime_error(
                "the destination has a different object that is not older; use --overwrite to replace it");
        check_may_overwrite(step, file);
        copy_content(step, file);
    }

    bool is_current(const FileCopy& file) {
        using enum CopyComparison;
        const TreeEntry &source = file.source, &target = file.target;
        if (options_.comparison == kNever || !target.is_file() || source.size != target.size) return false;
        if (options_.comparison == kTime) return source.modified() == target.modified();
        // S3 has whole seconds, and a download gives the file its object's time.
        const uint64_t second = source.modified_us / 1'000'000;
        if (options_.comparison == kTimeOrContent && second != 0 &&
            (file.to.is_bucket() ? second < target.modified_us / 1'000'000 : second * 1'000'000 == target.modified_us))
            return true;
        try {
            return copier_->have_same_content(file);
        } catch (const std::runtime_error& why) {
            if (copier_->is_outage(why) || options_.migrates || is_interrupted()) throw;
            return false;  // The copy reports a source that cannot be read.
        }
    }

    void check_may_overwrite(const CopyStep& step, FileCopy file) {
        if (writers_) check_has_no_writer(file);
        if (!job_.is_tree || (options_.follows_aws_cli && !options_.deletes) || !job_.filter.spares(step.name)) return;
        if (!file.target.exists()) file.target = file.to.find();
        if (!file.target.exists()) return;
        if (file.target.is_file() && file.source.size == file.target.size && copier_->have_same_content(file)) return;
        throw PathError(file.to.path,
                        "was not overwritten, because --exclude may mean it; write /NAME to exclude a name only at the "
                        "top, or NAME,*/NAME to exclude it everywhere");
    }

    void check_has_no_writer(const FileCopy& file) const {
        if (writers_->has_writer(file.from, file.source))
            throw PathError(file.from.path, "is open for writing, so it was not deleted");
        if (!sees_locks_ || !file.source.is_file()) return;
        if (job_.cluster->is_locked(file.from.path,
                                    file.source.inode != 0 ? file.source.inode : file.from.find().inode))
            throw PathError(file.from.path, "is locked by a process on a mount, so it was not deleted");
    }

    void copy_content(const CopyStep& step, FileCopy& file) {
        if (acts_) copier_->copy(file);
        if (acts_ && options_.migrates && !copier_->have_same_content(file))
            throw std::runtime_error("the copy differs from its source");
        if (options_.inspect) options_.inspect(file);
        // With the time from before the copy, a file that has changed since is copied again by the next run.
        if (acts_ && keeps_facts_) set_facts(file, !options_.in_place, file.source.modified());
        done(CopyReport::kCopied, step, file);
    }

    void done(CopyReport::Event event, const CopyStep& step, const FileCopy& file) {
        if (!options_.moves) return report_.add(event, step.name, event == CopyReport::kCopied ? file.source.size : 0);
        if (!acts_) return report_.add(CopyReport::kMoved, step.name);
        const MutexLock lock(mutex_);
        // A file must be unchanged since it was listed. The listing of a bucket lacks details for that comparison.
        const TreeEntry& source = file.from.is_bucket() ? file.source : step.source;
        copied_.push_back({step.phase, step.action, step.name, source, file.target});
    }

    void remove_source(const CopyStep& step, FileCopy& file) {
        SANDSTORE_CHECK(options_.moves && acts_ && file.source.exists(), "deleting the source ", file.from.text());
        std::optional<MutexLock> lock;
        if (file.source.inode != 0) {
            const auto now = std::chrono::system_clock::now().time_since_epoch();
            if (std::chrono::microseconds(file.source.modified().us) > now - 2 * kQuietPeriod)
                std::this_thread::sleep_until(planned_at_ + kQuietPeriod);
            // Removing one hard link changes the change time of the others, and in a directory bucket their ETag.
            lock.emplace(inode_locks_[file.source.inode % inode_locks_.size()]);
            if (file.from.is_bucket()) file.source.etag = file.from.find().etag;
        }
        if (file.source.is_file() && partly_flushed_.contains(file.to.parent().path)) files_->flush(file.to.path);
        if (file.source.is_file() && !copier_->have_same_content(file))
            throw PathError(file.from.path, "the copy differs from its source, so the source was not deleted");
        check_has_no_writer(file);
        // Many services ignore If-Match on a DELETE, so remove() only closes the gap that this check leaves.
        const TreeEntry now = file.from.find();
        if (has_changed(file.source, now))
            throw PathError(file.from.path, "changed during the operation, so it was not deleted");
        file.source.changed_ns = now.changed_ns;
        const bool may_return = file.from.tree->remove_moved(file.from.path, file.source);
        if (!may_return || !file.source.is_file()) return report_.add(CopyReport::kMoved, step.name);
        const MutexLock adding(mutex_);
        removed_.push_back(step);
    }

    void confirm_move(const CopyStep& step, FileCopy& file) {
        CopyEnd source = file.from;
        TreeEntry now = source.find();
        if (now.exists() && now.inode != file.source.inode) {
            source = source.at(str_cat(kRecoveredInfix, file.source.inode));
            now = source.find();
        }
        if (now.inode == file.source.inode)
            throw PathError(source.path, "is open for writing on a mount, so it was copied but not deleted");
        report_.add(CopyReport::kMoved, step.name);
    }

    void remove_target(const CopyStep& step, FileCopy& file) {
        SANDSTORE_CHECK(options_.deletes || (step.phase == CopyStep::kTransfer && !file.target.is_directory()),
                        "deleting ", file.to.text(), " without --delete");
        SANDSTORE_CHECK(!job_.is_tree || file.target.is_directory() || !job_.filter.spares(step.name),
                        "deleting the excluded file ", file.to.text());
        if (step.phase == CopyStep::kTransfer && report_.has_failures())
            throw PathError(file.to.path, "was not replaced by another type of file, because of earlier errors");
        if (acts_ && !job_.is_removal()) check_is_still_extra(step, file);
        // `rm` means whatever has the name.
        if (job_.is_removal() || file.target.is_followed_link) file.target = {{.type = file.target.type}};
        if (acts_ && step.action == CopyStep::kRemoveWithContents) {
            job_.cluster->remove_with_contents(file.to.path);
        } else if (acts_) {
            file.to.tree->remove(file.to.path, file.target);
        }
        if (step.action != CopyStep::kRemoveSilently) report_.add(CopyReport::kRemoved, step.name);
    }

    // The plan may be hours old.
    void check_is_still_extra(const CopyStep& step, const FileCopy& file) const {
        if (step.phase == CopyStep::kDelete && !file.from.is_bucket() && is_valid_file_name(step.name) &&
            file.from.find().type == file.target.type)
            throw PathError(file.to.path, "has appeared in the source, so it was not deleted");
        // The job itself changes files with several names, and directories that it empties.
        const bool is_untouched = step.action == CopyStep::kRemoveWithContents ||
                                  (file.target.is_file() && file.target.links == 1 && !file.target.is_followed_link);
        const TreeEntry now = files_ != nullptr && is_untouched ? file.to.find() : TreeEntry();
        if (now.exists() && has_changed(file.target, now))
            throw PathError(file.to.path, "changed during the operation, so it was not deleted");
    }

    struct FirstCopy {
        std::string path;
        std::optional<Identity> kept;  // Of the file there, if it was up to date.
    };

    const CopyJob& job_;
    const CopyOptions& options_ = job_.options;
    CopyReport& report_;
    FileTree* const files_ = job_.to.tree->files();
    Copier* const copier_ =
        (job_.from.is_bucket() || (job_.to.is_local() && !job_.is_removal()) ? job_.from : job_.to).tree->copier();
    const bool acts_ = !options_.dry_run;
    const bool keeps_facts_ = !job_.has_bucket() && (job_.is_tree || options_.moves);
    const std::chrono::steady_clock::time_point planned_at_ = std::chrono::steady_clock::now();
    std::optional<FileWriters> writers_;
    bool sees_locks_ = false;                  // The sources of a move are files of the cluster at --servers.
    std::array<ThreadMutex, 64> inode_locks_;  // Guards no field: the names of one file are removed in turn.
    ThreadMutex mutex_;
    Steps copied_ GUARDED_BY(mutex_);   // Of this batch of a move.
    Steps removed_ GUARDED_BY(mutex_);  // Those of `copied_` that may return.
    bool has_silent_mount_ = false;
    std::set<std::string> partly_flushed_;  // Directories of this batch whose files each need their own flush.

    // Only jobs without a bucket change the following, and they have one thread.
    Steps retries_;
    std::set<std::string> blocked_;  // Names that could not be created or cleared. Nothing is written below them.
    std::map<Identity, FirstCopy> first_copies_;  // By source. Both maps hold only files with several names.
    std::map<Identity, bool> used_targets_;       // Whether the job has left the file as it was.
};

}  // namespace

void execute_plan(const CopyJob& job, CopyPlan& plan, CopyReport& report) {
    report.start_progress(plan.files, plan.bytes);
    CopyExecutor(job, report).run(plan);
}

}  // namespace sandstore
