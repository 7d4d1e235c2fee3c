// How `sandstore fs` moves the content of single files in and out of the cluster.
#pragma once

#include <string>

#include "apps/common/set_id.h"
#include "apps/copy/interruption.h"
#include "apps/fs/fs_tools.h"

namespace sandstore {

// Each shows its progress on a terminal and throws PathError. With `replaces`, an existing file gets a new inode.
// Without `may_change`, a file that is written while it is read is not copied. The result describes the file that
// was read, which need not be the one that had the name when it was listed.
Ownership put_file(Client& client, const std::string& local, const std::string& remote, bool replaces, bool may_change);
Ownership get_file(Client& client, const std::string& remote, const std::string& local, bool replaces);
void copy_to_stdout(Client& client, const std::string& remote);

pb::Acknowledge acknowledge_from_flag();

// run_fs() of what a signal ends early: the first one lets the transfer under way end cleanly.
int run_transfer(int argc, char** argv, const CommandSpec& spec, const FsWork& work);

}  // namespace sandstore
