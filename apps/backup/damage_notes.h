// The files of a backup directory in which a command has found damage. Readers hold no lock, so each adds a note of its
// own. A note is only a reason to read a file again: one that is wrong or outdated costs time, but no data.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "apps/common/backup_storage.h"

namespace sandstore {

// Throws std::runtime_error with the file's address if `error`, an errno, is not 0.
void require_success(int error, const BackupStorage& storage, const std::string& name);
std::string random_file_name(std::string_view folder, std::string_view suffix);

class DamageNotes {
 public:
    explicit DamageNotes(BackupStorage& storage) : storage_(storage) {}

    void load(const std::string& name);  // Of a file in backups/. Does nothing unless it is a note.
    bool has(const std::string& file) const { return files_.contains(file); }
    bool empty() const { return files_.empty(); }
    bool has_unsaved() const { return is_changed_ && !empty(); }
    bool is_incomplete() const { return !unreadable_notes_.empty(); }  // Then any file may be damaged.
    void forget_unreadable_notes();                                    // Call it when all data has been read again.
    void add(const std::string& file) { is_changed_ |= files_.insert(file).second; }
    void forget_if(const std::function<bool(const std::string&)>& is_settled) {
        is_changed_ |= std::erase_if(files_, is_settled) != 0;
    }
    void forget(const std::string& file) { is_changed_ |= files_.erase(file) != 0; }

    // Both throw std::runtime_error.
    void append();   // Stores what add() has learned.
    void replace();  // Under the lock: also deletes the notes that were loaded, with the next sync().

 private:
    BackupStorage& storage_;
    std::vector<std::string> notes_;
    std::vector<std::string> unreadable_notes_;
    std::set<std::string> files_;
    bool is_changed_ = false;
};

}  // namespace sandstore
