// The keys of an encrypted directory (runtime/disk/disk_cipher.h). Each chunk has a key of its own (block_cipher.h),
// and so has each other file, made from a data key and a salt in its header; the data keys stand in keys.json beside
// the files, sealed with the master key, which is never on that disk. AES-256: GCM for chunks and keys, and XTS, as for
// whole disks, for what is written over in place.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "runtime/disk/disk_cipher.h"

namespace sandstore {

struct MasterKeys {
    std::string current;      // At least 16 bytes: whoever has them and the disk can read all.
    std::string former = {};  // The one before, while it changes; else empty.
    // The same two keys as earlier releases may have read them from their files (KeyText::legacy_forms()).
    std::vector<std::string> legacy_current = {};
    std::vector<std::string> legacy_former = {};

    // Returns all of them in the order in which to try them, without duplicates or empty ones.
    std::vector<std::string> candidates() const;
};

class DiskKeys : public DiskCipher {
 public:
    // While the cipher is in use; one call at a time, of some 100 ms. As open_disk_keys() does it with a former key.
    // Empty when it is done or was before, else a sentence.
    virtual std::string change_master(const std::string& master) = 0;
};

// Makes keys.json where there is none. When only the former master key opens it, the data keys are sealed with the
// current one, and new files get a new data key; no file is written anew. Null, and a sentence in *error, when neither
// opens it: then nothing has changed. When a legacy form of the current key opens it, the data keys are also sealed
// with the current key, so that both the earlier release and this one with a clean key file can open the directory.
std::shared_ptr<DiskKeys> open_disk_keys(const std::string& directory, const MasterKeys& master, std::string* error);

// Why open_disk_keys() would fail, or an empty string. It changes nothing.
std::string problem_opening_disk_keys(const std::string& directory, const MasterKeys& master);

}  // namespace sandstore
