// A commit: the list of segment files and deletes files that make up a store's durable state.
//
//   commit file: header, string user data, varint next file number, varint files, FileRecords, u32 CRC32C of all that
//   FileRecord: u8 kind, varints number, page bytes and file bytes, u32 digest
//   deletes file (paged): header, varints documents and deleted documents, a varint gap before each deleted document
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/store/shard_reader.h"
#include "search/store/store_directory.h"

namespace sandstore::search {

inline constexpr std::string_view kCommitFileName = "commit";

// The content of the commit file.
struct CommitRecord {
    std::string encode() const;
    static CommitRecord decode(std::string_view bytes);  // Throws corrupt().

    std::string user_data;
    uint64_t next_file_number = 1;
    std::vector<FileRecord> files;  // The segments in write order, each followed by its deletes if it has any.
};

// An open commit, which keeps its files. Immutable once it is written.
struct Commit {
    // Returns null if `listing`, of the directory, has no commit file.
    static std::shared_ptr<const Commit> open(const std::shared_ptr<StoreDirectory>& directory, BlockCache& cache,
                                              const std::vector<FileSystem::Entry>& listing);

    void add(const ShardSegment& segment, std::shared_ptr<const StoreFile> deletes_file);
    std::vector<FileRecord> files() const;

    CommitRecord record;
    std::vector<ShardSegment> segments;
    std::vector<std::shared_ptr<const StoreFile>> deletes_files;  // Of each segment; null if it has no deletes.
};

// The commit file's bytes, or no value if `listing` does not have it.
std::optional<std::string> read_commit_file(StoreDirectory& directory, const std::vector<FileSystem::Entry>& listing);

// Throws corrupt() unless `listing` has each of the commit's files with the right size.
void check_commit_files(const StoreDirectory& directory, const CommitRecord& record,
                        const std::vector<FileSystem::Entry>& listing);

// Reads the deletes of a segment with `doc_count` documents. Throws corrupt().
std::shared_ptr<const LiveDocs> read_deletes(const StoreFile& file, uint32_t doc_count);

// Writes and syncs the deletes of a segment that has some.
void write_deletes(const ShardSegment& segment, const std::shared_ptr<StoreFile>& file);

}  // namespace sandstore::search
