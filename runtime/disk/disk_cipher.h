// Encryption of what a node keeps on its disks, as the disk port sees it (disk_files.h): no key is ever in a message.
// Chunks, which are written once, are sealed block by block (sealed_blocks.h); all other files as a whole, sector by
// sector, of which actors know nothing (sealed_file.h). The cipher comes from a program that has one
// (services/crypto/).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "runtime/disk/sealed_blocks.h"

namespace sandstore {

// Of one file, sector by sector, each as long as before. Safe to use from several threads.
class FileCipher {
 public:
    static constexpr size_t kSectorBytes = 512;
    virtual ~FileCipher() = default;
    // In place. `size` is a multiple of kSectorBytes, `sector` the number of the first one in the file.
    virtual void encrypt(uint64_t sector, char* bytes, size_t size) const = 0;
    virtual void decrypt(uint64_t sector, char* bytes, size_t size) const = 0;
};

// Of all files in a directory. Safe to use from several threads.
class DiskCipher : public BlockKeys {
 public:
    static constexpr std::string_view kMagic = "SANDSTORE SEALED";  // Begins such a file. Others are plain.
    static constexpr size_t kHeaderBytes = 4096;                    // Then come the file's own bytes.

    // Whether a new file of this name is encrypted as a whole. Not so those that have sealed blocks.
    virtual bool covers(std::string_view path) const = 0;
    // Of a new file, and the kHeaderBytes that are to stand in front of it. Null: it shall be plain.
    virtual std::shared_ptr<const FileCipher> create(std::string* header) = 0;
    // Null: the header is damaged, or none of our keys is right.
    virtual std::shared_ptr<const FileCipher> open(std::string_view header) = 0;
    // Whether a new file would have another data key than this one, of such a header.
    virtual bool is_outdated(std::string_view header) const = 0;
};

// The file beside the data that has the keys, themselves encrypted. Where it is, nobody can do without a cipher.
constexpr const char* kDiskKeysName = "keys.json";

// This program's own for such a directory, from its flags; null when it has none. Throws std::runtime_error with a
// sentence when the key is missing or wrong. apps/modules/ defines it; programs without modules get the one in
// default_disk_cipher.cc, which is null.
std::shared_ptr<DiskCipher> program_disk_cipher(const std::string& directory);

}  // namespace sandstore
