// The steps of `fs setcopies` and `fs setcoding`, for other commands that do the same to a directory of their own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "actors/fs/file_coding.h"
#include "apps/fs/fs_tools.h"

namespace sandstore {

// Accepts 1 to 5, and `inherit` as 0. Returns nothing for any other text.
std::optional<uint32_t> parse_copies(std::string_view text);
// Sets the replication factor of `path`, converts the existing data and prints a summary. Failures go to `errors`.
void set_copies(Client& client, const std::string& path, uint32_t copies, FsErrors& errors);

// Accepts "2+1" to "8+4", `auto`, `off` and `inherit`. Returns nothing for any other text.
std::optional<FileCoding> parse_coding(std::string_view text);
// Returns "4+2", "4+2 (auto)" or "" for the answer to a StatFileSystem query, or for new data in `directory`.
std::string scheme_text(const pb::QueryResult& result);
std::string coding_in_force(Client& client, const std::string& directory);
// Sets the erasure coding scheme of the directory `path`.
ClientStatus set_coding(Client& client, const std::string& path, const FileCoding& coding);
// Prints a warning if the cluster has too few nodes for `coding`.
void warn_if_coding_waits(Client& client, const FileCoding& coding);
void warn_if_too_few_nodes(Client& client, uint32_t copies);

}  // namespace sandstore
