// The files of one temporary LevelDB database. Its tables share one unlinked file in $TMPDIR or /var/tmp, so a killed
// command leaves nothing behind. If that file cannot be written they stay in memory, and a warning is printed; with
// `needs_disk` the database fails instead.
#pragma once

#include <memory>

#include "apps/common/backup_cipher.h"

namespace leveldb {
class Env;
}

namespace sandstore {

std::unique_ptr<leveldb::Env> make_scratch_env(bool needs_disk);

// Encrypts the tables of all databases that this process creates afterwards. Null: no encryption.
void encrypt_scratch_files(std::shared_ptr<const BackupCipher> cipher);

}  // namespace sandstore
