// --encryption-key-file and its like, after parse_flags(): program_disk_cipher() (runtime/disk/disk_cipher.h) comes of
// them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

// Their names, for commands that look into a data directory. Programs without encryption have none
// (apps/modules/no_encryption_flags.cc).
std::vector<std::string_view> encryption_flags();

// Reads the key anew, and seals the data keys of all directories in use with it. It waits for disks and for the key's
// command: not on the loop. Empty, or a sentence.
std::string take_new_disk_key();

// Why a start could not open `directory` with the master key, or an empty string. It runs the key's command, and
// changes nothing. Throws std::runtime_error if the key cannot be read.
std::string problem_with_master_key(const std::string& directory);

}  // namespace sandstore
