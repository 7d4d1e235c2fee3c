// How `sandstore fs` moves the content of single files in and out of the cluster.
#pragma once

#include <string>

#include "apps/fs/fs_tools.h"

namespace sandstore {

// Each shows its progress on a terminal and tells what went wrong.
void put_file(Client& client, const std::string& local, const std::string& remote, FsErrors& errors,
              bool replaces = false);  // An existing file gets a new inode; see Replacement.
void get_file(Client& client, const std::string& remote, const std::string& local, FsErrors& errors,
              bool replaces = false);  // As LocalTarget has it.
void copy_to_stdout(Client& client, const std::string& remote, FsErrors& errors);

pb::Acknowledge acknowledge_from_flag();

// run_fs() of what a signal ends early: the first one lets the transfer under way end cleanly.
int run_transfer(int argc, char** argv, const CommandSpec& spec, const FsWork& work);
bool is_interrupted();
void stop_transfers_on_signals();  // For commands that do not use run_transfer().

}  // namespace sandstore
