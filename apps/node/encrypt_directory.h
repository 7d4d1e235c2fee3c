// Turning encryption on: a directory's cipher, and what was there before it had one.
#pragma once

#include <memory>
#include <string>

#include "runtime/disk/disk_cipher.h"

namespace sandstore {

class Logger;

// The program's cipher for the directory, or null. Before it returns, each plain file that a node keeps there is
// replaced by an encrypted one, and each of the log's whose data key is not the newest: those are written over again
// and again. That takes as long as copying them; the next start goes on where a power cut interrupts it. Throws
// std::runtime_error with a sentence when it cannot be.
std::shared_ptr<DiskCipher> cipher_for_directory(const std::string& directory, Logger& logger);

}  // namespace sandstore
