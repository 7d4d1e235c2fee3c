#include "actors/fs/read_recorder.h"

#include <algorithm>
#include <string>

#include "actors/fs/inode.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

constexpr size_t kRecordedReadsMax = 128;

}  // namespace

ReadRecorder::ReadRecorder(const InodeTable& table) : table_(table) {
    SANDSTORE_CHECK(table_.recorder_ == nullptr, "the reads are recorded twice");
    table_.recorder_ = this;
}

ReadRecorder::~ReadRecorder() {
    table_.recorder_ = nullptr;
}

bool ReadRecorder::has_room() {
    is_incomplete_ = is_incomplete_ || keys_.size() + listed_.size() >= kRecordedReadsMax;
    return !is_incomplete_;
}

void ReadRecorder::note_inode(uint64_t inode) {
    note_name(inode, "", 0);
}

void ReadRecorder::note_name(uint64_t directory, std::string_view name, uint64_t found) {
    const auto is_same = [&](const LeaseKey& key) { return key.first == directory && key.second == name; };
    if (is_incomplete_ || std::any_of(keys_.rbegin(), keys_.rend(), is_same) || !has_room()) return;
    keys_.emplace_back(directory, name);
    if (found != 0) found_.push_back(found);
}

void ReadRecorder::note_listing(uint64_t directory) {
    if (has_room()) listed_.push_back(directory);
}

std::optional<pb::ReadSet> ReadRecorder::read_set() const {
    if (is_incomplete_) return std::nullopt;
    pb::ReadSet reads;
    reads.mutable_inodes()->Add(listed_.begin(), listed_.end());
    for (const uint64_t inode : found_) {
        // Operations look for .trash and .snapshots on their own.
        const auto leads_on = [inode](const LeaseKey& key) {
            return key.first == inode && !key.second.empty() && !key.second.starts_with('.');
        };
        if (std::ranges::none_of(keys_, leads_on)) reads.add_inodes(inode);
    }
    for (const LeaseKey& key : keys_) fill_change(key, reads.add_passed());
    return reads;
}

void InodeTable::note_read(uint64_t inode) const {
    recorder_->note_inode(inode);
}

void InodeTable::note_listing(uint64_t directory) const {
    if (recorder_ != nullptr) recorder_->note_listing(directory);
}

}  // namespace sandstore
