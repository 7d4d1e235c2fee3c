#include "apps/s3_import/pass.h"

#include <chrono>
#include <cstdio>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "apps/copy/copier.h"
#include "apps/copy/job.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"
#include "services/objects/bucket_import.h"
#include "services/objects/errors.h"

namespace sandstore::s3_import {
namespace {

using PassClock = std::chrono::steady_clock;

constexpr std::chrono::seconds kProgressInterval(5);
// Keys up to this size are copied beside each other. Larger ones go one at a time, with their parts in parallel.
constexpr uint64_t kConcurrentKeyBytesMax = 256 << 20;

// Thread safe.
class PassProgress {
 public:
    explicit PassProgress(std::string bucket) : bucket_(std::move(bucket)) {}

    void note_listed() {
        const MutexLock lock(mutex_);
        ++listed_;
        if (is_due())
            std::fprintf(stderr, "%s\n", str_cat(bucket_, ": listed ", listed_, " keys on both sides").c_str());
    }

    void note_done(const Survey& all, uint64_t keys, uint64_t bytes) {
        const MutexLock lock(mutex_);
        keys_ += keys;
        bytes_ += bytes;
        if (!is_due()) return;
        const std::string line = str_cat(bucket_, ": ", keys_, " of ", all.keys, " keys, ", format_bytes(bytes_),
                                         " of ", format_bytes(all.bytes));
        std::fprintf(stderr, "%s\n", line.c_str());
    }

 private:
    bool is_due() REQUIRES(mutex_) {
        if (PassClock::now() < printed_at_ + kProgressInterval) return false;
        printed_at_ = PassClock::now();
        return true;
    }

    const std::string bucket_;
    ThreadMutex mutex_;
    PassClock::time_point printed_at_ GUARDED_BY(mutex_) = PassClock::now();
    uint64_t listed_ GUARDED_BY(mutex_) = 0;
    uint64_t keys_ GUARDED_BY(mutex_) = 0;
    uint64_t bytes_ GUARDED_BY(mutex_) = 0;
};

// The entry carries the history, so that no key is listed twice.
TreeEntry entry_of(const History& history) {
    TreeEntry entry;
    entry.type = pb::FILE_TYPE_REGULAR;
    entry.size = 1;  // The engine would take an empty object whose key ends with a slash for a directory.
    for (const Version& version : history) entry.size += version.size;
    entry.etag = encode_history(history);
    return entry;
}

// One side of the job. The engine only lists it, and removes keys from the target.
class HistoryTree final : public Tree {
 public:
    using Lister = std::function<void(const Visitor& visit)>;
    using Remover = std::function<void(const std::string& path, const TreeEntry& seen)>;

    HistoryTree(std::string space, Copier* copier, Lister lister, Remover remover)
        : space_(std::move(space)), copier_(copier), lister_(std::move(lister)), remover_(std::move(remover)) {}

    std::string_view scheme() const override { return "s3://"; }
    Copier* copier() override { return copier_; }
    TreeEntry find(const std::string& path, bool /*follows*/) override { return describe(path); }
    TreeEntry describe(const std::string& path) override { throw PathError(path, "a history can only be listed"); }
    void list(const std::string& /*directory*/, Depth /*depth*/, const Visitor& visit) override { lister_(visit); }
    StorageLocation locate(const std::string& /*directory*/, bool /*asks_cluster*/) override { return {space_}; }
    void remove(const std::string& path, const TreeEntry& seen) override {
        SANDSTORE_CHECK(remover_ != nullptr, "deleting ", path, " at the source");
        remover_(path, seen);
    }

 private:
    const std::string space_;
    Copier* const copier_;
    const Lister lister_;
    const Remover remover_;
};

class Pass final : public Copier {
 public:
    Pass(const SurveyTerms& terms, const TargetBucket& target, bool allows_plaintext)
        : terms_(terms), target_(target), allows_plaintext_(allows_plaintext) {}

    PassResult run() {
        const PassClock::time_point began = PassClock::now();
        HistoryTree from("source", this, std::bind_front(&Pass::list_source, this), nullptr);
        HistoryTree to("target", this, std::bind_front(&Pass::list_target, this), std::bind_front(&Pass::remove, this));
        // A source may really be empty. Its identity is what guards against the wrong server.
        const CopyOptions options{.comparison = CopyComparison::kContent,
                                  .deletes = true,
                                  .allows_empty_source = true,
                                  .quiet = true,
                                  .threads = terms_.threads,
                                  .large_file_bytes = kConcurrentKeyBytesMax};
        try {
            run_job({{&from, top_}, {&to, top_}, true, options});
        } catch (const IncompleteJob&) {
            result_.has_failures = true;
        }
        result_.counts = copier_.counts();
        result_.took_us = static_cast<uint64_t>((PassClock::now() - began) / std::chrono::microseconds(1));
        return std::move(result_);
    }

    void copy(FileCopy& file) override {
        copier_.copy(file.to.path.substr(top_.size()), decode_history(file.source.etag),
                     decode_history(file.target.etag), transfer_terms(file.threads));
        progress_.note_done(result_.survey, 1, 0);
    }

    bool have_same_content(const FileCopy& file) override {
        if (!copier_.accept_if_equal(decode_history(file.source.etag), decode_history(file.target.etag))) return false;
        progress_.note_done(result_.survey, 1, file.source.size - 1);
        return true;
    }

    bool is_outage(const std::exception& failure) const override {
        const auto* refused = dynamic_cast<const s3::Refused*>(&failure);
        return refused != nullptr &&
               (refused->code == 0 || refused->code == s3::kInsufficientStorage.http ||
                refused->name == s3::kImportRefused.name || refused->name == s3::kNoSuchBucket.name);
    }

 private:
    TransferTerms transfer_terms(size_t threads) {
        return {terms_.cluster.encrypts_disks, allows_plaintext_, threads,
                [this](uint64_t bytes) { progress_.note_done(result_.survey, 0, bytes); }};
    }

    void list_source(const Tree::Visitor& visit) {
        result_.survey = survey_bucket(terms_, [&](const std::string& key, const History& history) {
            visit(key, entry_of(history));
            progress_.note_listed();
        });
    }

    void list_target(const Tree::Visitor& visit) {
        target_.list([&](const std::string& key, const History& history) {
            visit(key, entry_of(history));
            progress_.note_listed();
        });
    }

    void remove(const std::string& path, const TreeEntry& seen) {
        copier_.copy(path.substr(top_.size()), {}, decode_history(seen.etag), transfer_terms(1));
    }

    const SurveyTerms& terms_;
    const TargetBucket& target_;
    const bool allows_plaintext_;
    const std::string top_ = terms_.source.name() + "/";
    HistoryCopier copier_{terms_.source, target_};
    PassProgress progress_{terms_.source.name()};
    PassResult result_;
};

}  // namespace

PassResult run_pass(const SurveyTerms& terms, const TargetBucket& target, bool allows_plaintext) {
    return Pass(terms, target, allows_plaintext).run();
}

}  // namespace sandstore::s3_import
