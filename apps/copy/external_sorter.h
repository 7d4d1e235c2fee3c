// Sorts any number of records by path, with bounded memory: sorted runs go to an unnamed file in $TMPDIR, /var/tmp or
// /tmp, and are merged while they are read. If no such file can be created, the records stay in memory.
// Throws std::runtime_error if the file cannot be written or read.
#pragma once

#include <cstdio>
#include <memory>

#include "apps/copy/tree.h"

namespace sandstore {

// Byte order, except that a slash comes first. So the contents of a directory directly follow its name.
bool path_less(std::string_view one, std::string_view other);

// The fields of a record. The take functions read what the append functions wrote, and advance `bytes`.
void append_sized(std::string_view text, std::string* bytes);
std::string_view take_sized(std::string_view* bytes);
void append_tree_entry(const TreeEntry& entry, std::string* bytes);
TreeEntry take_tree_entry(std::string_view* bytes);

class ExternalSorter {
 public:
    explicit ExternalSorter(size_t run_bytes = 2 << 20) : run_bytes_(run_bytes) {}

    void add(std::string_view key, std::string_view value);
    void finish();  // Call it once, after the last add() and before the following.

    bool empty() const { return runs_.empty(); }
    // Both are valid until pop().
    std::string_view key() const { return runs_.front()->key; }
    std::string_view value() const { return runs_.front()->value; }
    void pop();

 private:
    struct Run {
        uint64_t offset = 0;  // These two delimit what is still in the file.
        uint64_t end = 0;
        std::string buffer;
        std::string_view unread, key, value;  // In `buffer`.
    };

    static bool is_later(const std::unique_ptr<Run>& one, const std::unique_ptr<Run>& other);
    void end_run(bool spills);
    void fill(Run& run, size_t bytes);
    bool advance(Run& run);

    size_t run_bytes_;
    std::vector<std::pair<std::string, std::string>> added_;
    size_t added_bytes_ = 0;
    std::unique_ptr<FILE, int (*)(FILE*)> file_{nullptr, std::fclose};
    uint64_t file_bytes_ = 0;
    std::vector<std::unique_ptr<Run>> runs_;  // A heap, by their first records.
};

}  // namespace sandstore
