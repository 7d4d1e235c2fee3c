// Copies files within the cluster.
#pragma once

#include "apps/common/set_id.h"
#include "apps/fs/fs_tools.h"

namespace sandstore {

// The copy appears in one step, with the source's mode and extended attributes. It shares the source's chunks, except
// with --acknowledge=all and below feature level 13. `replaces` and the result are as for put_file(). Throws
// PathError.
Ownership copy_file(Client& client, const std::string& from, const std::string& to, bool replaces);

// Returns false if the files differ, or if one cannot be read.
bool files_are_equal(Client& client, const std::string& one, const std::string& other);

}  // namespace sandstore
