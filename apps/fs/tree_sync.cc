#include "apps/fs/tree_sync.h"

#include <map>

#include "apps/fs/copied_metadata.h"
#include "apps/fs/tree_removal.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kSyncDepthMax = 2048;  // A path of 4096 bytes has no more parts.

std::string below(const std::string& directory, const std::string& name) {
    return str_cat(directory, directory.ends_with('/') ? "" : "/", name);
}

bool is_directory(const TreeEntry& entry) {
    return entry.type == pb::FILE_TYPE_DIRECTORY;
}

}  // namespace

SyncCounts TreeSync::run(const std::string& from, const std::string& to, bool target_exists) {
    target_prefix_bytes_ = below(to, "").size();
    directory(from, to, target_exists, 0);
    hands_.end_copies();  // After an interrupt, some may still have their temporary names.
    TreeEntry top;
    const bool is_created = !target_exists && !options_.dry_run && !hands_.is_interrupted();
    if (is_created && from_.describe(from, &top).empty() && top.has_attributes) copy_attributes(from, to);
    return counts_;
}

// Nothing is removed below a directory that could not be read: what is missing there may only be unseen.
void TreeSync::directory(const std::string& from, const std::string& to, bool target_exists, size_t depth) {
    std::vector<TreeEntry> sources;
    if (const std::string problem = from_.list(from, &sources); !problem.empty()) return hands_.fail(from, problem);
    std::vector<TreeEntry> targets;
    if (target_exists) {
        if (const std::string problem = to_.list(to, &targets); !problem.empty()) return hands_.fail(to, problem);
    } else if (!options_.dry_run) {
        if (const std::string problem = to_.make_directory(to); !problem.empty()) return hands_.fail(to, problem);
    }
    const std::string relative = below(to, "").substr(target_prefix_bytes_);
    const auto is_pruned = [&](const TreeEntry& one) { return options_.filter.prunes(filtered_path(relative, one)); };
    std::map<std::string_view, const TreeEntry*> others;
    for (const TreeEntry& target : targets) others.emplace(target.name, &target);
    for (const TreeEntry& source : sources) {
        if (hands_.is_interrupted()) return;
        const auto other = others.find(source.name);
        const TreeEntry* target = other == others.end() ? nullptr : other->second;
        if (target != nullptr) others.erase(other);
        if (is_pruned(source)) continue;
        if (target != nullptr && is_pruned(*target)) {
            hands_.fail(below(to, source.name), "is excluded, and the source has another type of file in its place");
            continue;
        }
        entry(below(from, source.name), below(to, source.name), source, target, depth);
    }
    hands_.end_copies();
    if (!options_.removes) return;
    for (const auto& [name, target] : others) {
        if (hands_.is_interrupted()) return;
        if (!is_pruned(*target)) remove(below(to, target->name), is_directory(*target));
    }
}

void TreeSync::entry(const std::string& from, const std::string& to, const TreeEntry& source, const TreeEntry* target,
                     size_t depth) {
    const bool is_known =
        is_directory(source) || source.type == pb::FILE_TYPE_REGULAR || source.type == pb::FILE_TYPE_SYMBOLIC_LINK;
    if (!is_known) {
        ++counts_.left_out;
        return hands_.tell(from, "skipped");
    }
    if (target != nullptr && target->type != source.type) {
        if (is_directory(*target) && !options_.removes) {
            return hands_.fail(to, "the destination is a directory (--delete removes it and its contents)");
        }
        if (!remove(to, is_directory(*target))) {
            if (!options_.filter.is_empty()) hands_.fail(to, "cannot be replaced; it may contain excluded files");
            return;
        }
        target = nullptr;
    }
    if (source.type == pb::FILE_TYPE_REGULAR) return file_or_hard_link(from, to, source, target);
    if (source.type == pb::FILE_TYPE_SYMBOLIC_LINK) return link(from, to, target);
    if (depth >= kSyncDepthMax) return hands_.fail(from, "directories are nested too deeply");
    directory(from, to, target != nullptr, depth + 1);
    // Last: what was done below has changed its time, and its mode may forbid to write.
    if (options_.dry_run || hands_.is_interrupted()) return;
    if (source.has_attributes && !copy_attributes(from, to)) return;
    std::optional<uint32_t> mode;
    if (!options_.keeps_acls || target == nullptr || !target->has_attributes) mode = source.mode;
    if (const std::string problem = to_.set_facts(to, mode, source.modified); !problem.empty()) {
        hands_.fail(to, problem);
    }
}

// Names of one source file become names of one target file, and different sources never overwrite each other.
void TreeSync::file_or_hard_link(const std::string& from, const std::string& to, const TreeEntry& source,
                                 const TreeEntry* target) {
    const auto first = first_copies_.find(source.identity);
    if (first != first_copies_.end() && hard_link(first->second, to, target)) return;
    const auto used = target == nullptr ? used_targets_.end() : used_targets_.find(target->identity);
    const bool is_used = used != used_targets_.end();
    if (is_used) {
        // The target is another name of the copy of a different file. That may stay so while the two are alike.
        const bool is_alike = used->second == FileResult::kUnchanged && source.links == 1 && !source.has_attributes &&
                              source.mode == target->mode && source.modified == target->modified &&
                              is_unchanged(from, to, source, target);
        if (is_alike) {
            ++counts_.same;
            return;
        }
        if (hands_.is_interrupted()) return;
    }
    if (is_used && !options_.replaces) {
        if (const std::string problem = options_.dry_run ? "" : to_.remove(to, false); !problem.empty()) {
            return hands_.fail(to, problem);
        }
        target = nullptr;
    }
    const FileResult result = file(from, to, source, target, is_used);
    if (target != nullptr && target->links > 1) used_targets_.emplace(target->identity, result);
    if (source.links > 1 && result != FileResult::kFailed) first_copies_[source.identity] = to;
}

// Returns false where the link cannot be made, as across file systems: then the content is copied.
bool TreeSync::hard_link(const std::string& first, const std::string& to, const TreeEntry* target) {
    TreeEntry linked;
    if (target != nullptr && to_.describe(first, &linked).empty() && linked.identity == target->identity) {
        ++counts_.same;
        return true;
    }
    if (!options_.dry_run && !to_.make_hard_link(first, to).empty()) return false;
    hands_.tell(to, "linked");
    ++counts_.copied;
    return true;
}

bool TreeSync::is_unchanged(const std::string& from, const std::string& to, const TreeEntry& source,
                            const TreeEntry* target) {
    if (target == nullptr || target->size != source.size || options_.copies_all) return false;
    return options_.by_content ? hands_.is_same(from, to) : target->modified == source.modified;
}

TreeSync::FileResult TreeSync::file(const std::string& from, const std::string& to, const TreeEntry& source,
                                    const TreeEntry* target, bool must_copy) {
    const bool is_same = !must_copy && is_unchanged(from, to, source, target);
    if (hands_.is_interrupted()) return FileResult::kFailed;
    if (is_same) {
        ++counts_.same;
        if (source.has_attributes && !options_.dry_run && !copy_attributes(from, to)) return FileResult::kFailed;
        if (target->modified == source.modified && target->mode == source.mode) return FileResult::kUnchanged;
    } else {
        const auto done = [this, to, source](bool good) {
            if (good) copied(to, source);
        };
        // Later names depend on the outcome for a file that has several.
        const bool is_linked = source.links > 1 || (target != nullptr && target->links > 1);
        if (!options_.dry_run && !is_linked && hands_.begin_copy(from, to, source, target, done)) {
            return FileResult::kWritten;
        }
        if (!options_.dry_run && !hands_.copy(from, to)) return FileResult::kFailed;
        copied(to, source);
    }
    if (options_.dry_run) return FileResult::kWritten;
    std::optional<uint32_t> mode;
    if (!options_.keeps_acls) mode = source.mode;
    // The time that was seen before the copy: a file that changed meanwhile is copied again the next time.
    if (const std::string problem = to_.set_facts(to, mode, source.modified); !problem.empty()) {
        hands_.fail(to, problem);
    }
    return FileResult::kWritten;
}

bool TreeSync::copy_attributes(const std::string& from, const std::string& to) {
    ExtendedAttributes attributes;
    if (const std::string problem = from_.read_attributes(from, &attributes); !problem.empty()) {
        hands_.fail(from, problem);
        return false;
    }
    const std::string problem = apply_attributes(to_, to, attributes);
    if (!problem.empty()) hands_.fail(to, problem);
    return problem.empty();
}

void TreeSync::copied(const std::string& to, const TreeEntry& source) {
    hands_.tell(to, "copied");
    ++counts_.copied;
    counts_.bytes += source.size;
}

void TreeSync::link(const std::string& from, const std::string& to, const TreeEntry* target) {
    std::string wanted;
    if (const std::string problem = from_.read_link(from, &wanted); !problem.empty()) {
        return hands_.fail(from, problem);
    }
    std::string present;
    if (target != nullptr && to_.read_link(to, &present).empty() && present == wanted) {
        ++counts_.same;
        return;
    }
    if (did(to, "linked", options_.dry_run ? "" : to_.make_link(wanted, to))) ++counts_.copied;
}

bool TreeSync::remove(const std::string& path, bool is_directory) {
    if (is_directory && !options_.filter.is_empty()) {
        const auto report = [this](const std::string& one, const std::string& problem) {
            counts_.removed += did(one, "removed", problem);
        };
        const TreeRemoval removal{to_, options_.filter, options_.dry_run, report,
                                  [this] { return hands_.is_interrupted(); }};
        return removal.run(path, path.substr(target_prefix_bytes_) + "/");
    }
    if (!did(path, "removed", options_.dry_run ? "" : to_.remove(path, is_directory))) return false;
    ++counts_.removed;
    return true;
}

bool TreeSync::did(const std::string& path, std::string_view what, const std::string& problem) {
    if (problem.empty()) {
        hands_.tell(path, what);
    } else {
        hands_.fail(path, problem);
    }
    return problem.empty();
}

}  // namespace sandstore
