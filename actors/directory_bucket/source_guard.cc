#include "actors/directory_bucket/source_guard.h"

#include "actors/journal/subscriptions.h"
#include "runtime/features/replication.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

bool is_visible_within(const InodeTable& inodes, uint64_t directory, uint64_t ancestor) {
    if (inodes.find(directory) == nullptr) return false;
    bool is_within = false;
    for (; directory != kRootInode; directory = inodes.at(directory).parent) {
        if (inodes.at(directory).is_apart()) return false;
        is_within |= directory == ancestor;
    }
    return is_within;
}

}  // namespace

std::string guarding_rule(const Namespace& files, JournalStore* store, uint64_t inode, const Occasion& when) {
    if (when.level < feature::kSourceGuard || inode == 0 || !files.inodes().at(inode).is_directory()) return "";
    const uint64_t only = files.inodes().at(inode).entries == 0 ? inode : 0;
    std::vector<journal::Guard> guards;
    journal::despite_damage(store, when.index, [&] { guards = journal::guards_of(*store, only); });
    for (const journal::Guard& guard : guards) {
        if (is_visible_within(files.inodes(), guard.directory, inode)) return guard.rule;
    }
    return "";
}

Outcome check_unguarded(const Namespace& files, JournalStore* store, uint64_t inode, const Occasion& when,
                        pb::MutationResult* result) {
    const std::string rule = guarding_rule(files, store, inode, when);
    if (rule.empty()) return {};
    result->mutable_status()->set_code(pb::STATUS_EBUSY);
    result->mutable_status()->set_message(str_cat("the directory is or contains the source of the replication rule ",
                                                  rule, "; remove the rule first with `sandstore s3 replicate rm ",
                                                  rule, "`"));
    return pb::STATUS_EBUSY;
}

}  // namespace sandstore
