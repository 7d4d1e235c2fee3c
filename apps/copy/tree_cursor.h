// Walks a directory in the order of path_less(), into the subdirectories that the caller enters. Names are relative to
// that directory. Memory grows with the depth, but not with the number of entries.
#pragma once

#include "apps/copy/external_sorter.h"
#include "apps/copy/interruption.h"

namespace sandstore {

class TreeCursor {
 public:
    explicit TreeCursor(CopyEnd top) : top_(std::move(top)) {}

    // Lists the top, for which `directory` is empty, or the directory that was just taken, with a final slash. Throws
    // std::runtime_error, and then adds none of its entries.
    void enter(const std::string& directory) {
        ExternalSorter level;
        top_.tree->list(top_.path + directory, Tree::kComplete, [&](const std::string& name, const TreeEntry& entry) {
            throw_if_interrupted();
            std::string value;
            append_tree_entry(entry, &value);
            level.add(directory + name, value);
        });
        level.finish();
        if (!level.empty()) levels_.push_back(std::move(level));
    }

    bool has_next(std::string_view prefix = "") const { return !levels_.empty() && name().starts_with(prefix); }
    std::string_view name() const { return levels_.back().key(); }  // Of the next entry, and valid until take().

    // Returns the next entry if it has this name, and otherwise one that does not exist.
    TreeEntry take(const std::string& wanted) {
        TreeEntry entry;
        while (has_next() && name() == wanted) {  // A listing may repeat a name, which must not seem to be extra.
            std::string_view value = levels_.back().value();
            entry = take_tree_entry(&value);
            levels_.back().pop();
            if (levels_.back().empty()) levels_.pop_back();
        }
        return entry;
    }

 private:
    const CopyEnd top_;
    std::vector<ExternalSorter> levels_;  // None is empty.
};

}  // namespace sandstore
