// AES-256-GCM for the blocks of one chunk (runtime/disk/sealed_blocks.h). Its key is its own: HMAC-SHA256 of its name
// under a data key. A block's seal is the number of that data key, a random nonce and the tag, which covers the block's
// number too. So a new data key counts from the next block on, and a place may be written twice.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "runtime/disk/sealed_blocks.h"

namespace sandstore {

// `data_key` gives the one of that number; empty: there is none. Blocks are sealed under `newest`.
std::unique_ptr<BlockCipher> make_block_cipher(std::string_view name, uint32_t newest,
                                               std::function<std::string(uint32_t)> data_key);

}  // namespace sandstore
