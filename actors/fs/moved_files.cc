#include "actors/fs/moved_files.h"

#include <algorithm>

#include "actors/fs/move_names.h"
#include "actors/state/state_format.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

void MovedFiles::remove(uint64_t directory, std::string_view name, uint64_t inode, Occasion when) {
    when.has_caller = true;  // This records the directories above the file.
    files_.remove_child(directory, name, inode, when);
    if (files_.open_files_.is_removed(inode) && !planted("moved-file-loses-writes"))
        files_.attributes_.set(inode, AttributeTable::kMovedName, std::string(name));
}

void MovedFiles::restore(uint64_t inode, const Occasion& when) {
    if (!files_.open_files_.is_removed(inode)) return;
    const std::string* moved_name = files_.attributes_.find(inode, AttributeTable::kMovedName);
    const std::string* removed_from = files_.attributes_.find(inode, AttributeTable::kRemovedFrom);
    if (moved_name == nullptr || removed_from == nullptr) return;
    SANDSTORE_CHECK(files_.inodes_.at(inode).links == 0, "the removed inode ", inode, " has a name");
    uint64_t directory = 0;
    bool is_home = true;
    for (StateDecoder way(*removed_from);; is_home = false) {
        directory = way.at_end() ? kRootInode : way.number();
        const Inode* found = files_.inodes_.find(directory);
        if (found != nullptr && found->is_directory() && !files_.is_apart(directory)) break;
    }
    std::string name = *moved_name;
    for (int attempt = 0; (!is_home && attempt == 0) || files_.inodes_.find_entry(directory, name) != 0; ++attempt) {
        const std::string suffix = str_cat(kRecoveredInfix, inode, attempt == 0 ? "" : str_cat("-", attempt));
        name = moved_name->substr(0, kNameBytesMax - suffix.size()) + suffix;
    }
    files_.attributes_.remove(inode, AttributeTable::kMovedName);
    files_.attributes_.remove(inode, AttributeTable::kRemovedFrom);
    files_.open_files_.cancel_removal(inode);
    {
        auto edit = files_.inodes_.edit(inode);
        edit->links = 1;
        edit->is_named = true;
        edit->touch(when.time_us);
        if (!is_home) edit->mode &= 0700;  // Its own directory may have kept it private.
    }
    files_.change_acl_mode(inode, files_.inodes_.at(inode).mode);
    files_.add_name(directory, name, inode, when);
}

uint64_t MovedFiles::trash_time_us(uint64_t directory) const {
    const uint64_t trash = files_.trash_of(directory);
    if (trash == 0 || files_.inodes_.at(trash).entries == 0) return 0;
    // The entries still expire one by one, so only an empty directory stays too long.
    if (files_.inodes_.at(trash).entries > kDirectoryEntriesPerAnswerMax) return kTrashKeptMaxUs;
    uint64_t until_us = files_.clock_us_ + 1;
    files_.inodes_.for_each_entry(trash, "", [&until_us](const std::string& name, uint64_t) {
        if (const auto parsed = parse_name_in_trash(name)) until_us = std::max(until_us, parsed->until_s * 1'000'000);
        return true;
    });
    return std::min(until_us - files_.clock_us_, kTrashKeptMaxUs);
}

}  // namespace sandstore
