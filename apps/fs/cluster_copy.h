// Copies files within the cluster.
#pragma once

#include "apps/fs/fs_tools.h"

namespace sandstore {

// The copy appears in one step, with the source's mode and extended attributes. It shares the source's chunks, except
// with --acknowledge=all and below feature level 13. `replaces` is as for put_file().
void copy_file(Client& client, const std::string& from, const std::string& to, FsErrors& errors, bool replaces = false);

// Returns false if the files differ, or if one cannot be read.
bool files_are_equal(Client& client, const std::string& one, const std::string& other);

// Returns `path`, which need not exist, without symbolic links and with a final slash. So one result starts with
// another exactly if it is within that directory.
Result<std::string> resolved_directory(Client& client, const std::string& path);

}  // namespace sandstore
