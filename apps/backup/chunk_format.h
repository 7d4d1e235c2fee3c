// A chunk as a backup stores it, alone in a file or in a pack: a header and the data (docs/reference/formats.md).
#pragma once

#include <string>

#include "apps/common/backup_cipher.h"
#include "messages/backup.pb.h"
#include "runtime/payload.h"

namespace sandstore {

std::string own_file_of(const pb::BackupChunk& chunk);  // Its name if it is not in a pack.
std::string identity_of(const pb::BackupChunk& chunk);  // Equal for equal content, and ordered like chunk ids.

// The functions that check return what is wrong, or an empty string.
class BackupChunkFormat {
 public:
    explicit BackupChunkFormat(const BackupCipher* cipher) : cipher_(cipher) {}  // It may be null.

    uint64_t header_bytes() const;
    uint64_t stored_bytes(const pb::BackupChunk& chunk) const;
    Payload encode(const pb::BackupChunk& chunk, const Payload& bytes) const;
    std::string read_header(std::string_view stored, pb::BackupChunk* chunk) const;  // Fills in the checksum.
    // Decodes the chunk at `offset` of `stored`, which must be in one piece, and verifies it against `chunk`.
    // `bytes` is empty unless the data is intact, which it can be in spite of a damaged header.
    std::string decode(const pb::BackupChunk& chunk, const Payload& stored, uint64_t offset, Payload* bytes) const;

 private:
    const BackupCipher* cipher_;
};

}  // namespace sandstore
