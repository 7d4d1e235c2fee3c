// The open files and their handles: open, create and close.
#pragma once

#include <map>
#include <optional>
#include <ranges>
#include <string>

#include "actors/mount/mount_part.h"

namespace sandstore {

class MountFiles : public MountPart {
 public:
    using MountPart::MountPart;

    void open(const Call& call, const pb::OpenFile& request, Context& context);
    void finish_open(const Call& call, uint64_t handle, const pb::Attributes& attributes,
                     const std::optional<EntryName>& name, Context& context, bool is_dropped = false);
    void close(const Call& call, const pb::CloseFile& request, Context& context);
    uint64_t make_handle(uint64_t inode, const pb::OpenFile& request, Context& context);
    File* find_file(uint64_t inode);
    Handle* find_handle(const Call& call, uint64_t handle, Context& context);

    File& at(uint64_t inode) { return files_.at(inode); }
    Handle& handle_at(uint64_t handle) { return handles_.at(handle); }
    auto all() { return std::views::all(files_); }  // Pairs of an inode and its file.
    const std::map<uint64_t, Handle>& handles() const { return handles_; }

    void save(SavedState* state) const;
    void restore(const SavedState& state, const Context& context);

 private:
    void on_open_stat(const Call& call, uint64_t handle, const pb::OpenFile& request, const Message& reply,
                      Context& context);
    bool keeps_first_pages(uint64_t inode) const;
    void open_after_drop(const Call& call, uint64_t handle, const pb::Attributes& attributes, Context& context);
    void open_after_size(const Call& call, uint64_t handle, const pb::Attributes& attributes, Context& context);
    void create(const Call& call, const pb::OpenFile& request, Context& context);
    void open_existing(const Call& call, const pb::OpenFile& request, Context& context);
    bool note_create_conflict(uint32_t thread, const std::string& name);
    void truncate_opened(const Call& call, uint64_t handle, const std::optional<EntryName>& name, Context& context);
    void fail_open(const Call& call, uint64_t handle, const pb::Status& status, Context& context);
    void drop_handle(uint64_t handle, Context& context);

    std::map<uint64_t, File> files_;
    std::map<uint64_t, Handle> handles_;
    uint64_t next_handle_ = 1;
    std::map<uint32_t, std::string> create_conflicts_;  // By thread.
};

}  // namespace sandstore
