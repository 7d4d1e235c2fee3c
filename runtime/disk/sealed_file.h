// The bytes of one encrypted file, for disk_files.cc. Blocks; safe to use from several threads, which share its lock.
// Everything gives an errno.
//
// Behind the header stand whole sectors, each where it would be without encryption. What became zeros without being
// written (a hole, a file made longer) is zeros on the disk too: a sector of zeros means zeros. A file whose length is
// not a multiple of a sector has another sector's length behind its last one, which says so: from L bytes are L + 512.
//
// A sector that is written in part is read, and written whole. So a power cut in the middle of a write costs what it
// would cost a plain file, as long as the disk writes 512 bytes whole or not at all.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <shared_mutex>
#include <span>

#include "runtime/disk/disk_cipher.h"
#include "runtime/payload.h"

namespace sandstore {

// Of one disk's files, by their inode: a file may be open several times.
using FileLocks = std::array<std::shared_mutex, 64>;

class SealedFile {
 public:
    static constexpr uint64_t kSectorBytes = FileCipher::kSectorBytes;

    // Looks whether the open file is one; with `claim` a file without a byte becomes one. Null without an error: it
    // is plain.
    static int recognize(int file, bool claim, DiskCipher& cipher, FileLocks& locks,
                         std::unique_ptr<SealedFile>* sealed);
    // Makes an empty file one. Not synced: for files that nobody sees before they are whole.
    static int create(int file, DiskCipher& cipher, FileLocks& locks, std::unique_ptr<SealedFile>* sealed);
    // How long a file's own bytes are, whichever it is. Needs no key.
    static uint64_t length_of(int file, uint64_t size_on_disk);
    // Its header; empty: it is a plain one.
    static std::string header_of(int file);

    // `file` stays the caller's, and open for as long as this lives; so do the locks.
    SealedFile(int file, std::shared_ptr<const FileCipher> cipher, FileLocks& locks);

    int length(uint64_t* length) const;
    int write(uint64_t offset, std::span<char> bytes);  // Encrypts them in place.
    int write_zeros(uint64_t offset, uint64_t length);
    int punch(uint64_t offset, uint64_t length);  // Zeros, without making it longer. EOPNOTSUPP: nothing has changed.
    // Appends what is there, at most `length` bytes. With `at_once` EAGAIN when that would have to wait.
    int read(uint64_t offset, uint64_t length, bool at_once, Payload* out) const;
    // Sectors as they are on the disk, from `offset` on.
    void decrypt(uint64_t offset, std::span<char> bytes) const;

 private:
    // With the lock held alone.
    int write_edge(uint64_t offset, std::span<const char> bytes);
    int set_length(uint64_t length);

    const int file_;
    const std::shared_ptr<const FileCipher> cipher_;
    // Held alone by who writes a part of a sector, or makes the file longer; shared by all others.
    std::shared_mutex& lock_;
};

}  // namespace sandstore
