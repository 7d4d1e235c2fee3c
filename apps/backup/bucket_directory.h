// Directory buckets in backups. Their objects are saved and restored as files. A restore gives those new inode numbers,
// so a backup names the bucket's directory by its path.
#pragma once

#include "actors/fs/inode.h"
#include "client/client.h"
#include "messages/buckets.pb.h"

namespace sandstore {

// Returns the bucket's record for a backup of `inodes`. The path is empty if they lack the directory.
std::string record_with_directory_path(pb::Bucket bucket, const InodeTable& inodes);

// Binds a record from a backup to the directory at its path, without following symbolic links. Ordinary buckets stay as
// they are. If there is no such directory, it prints a notice, and the bucket will refuse requests for objects.
// `has_files`: this restore has included the files.
ClientStatus bind_restored_directory(Client& client, bool has_files, pb::Bucket* bucket);

}  // namespace sandstore
