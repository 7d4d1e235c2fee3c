// What commands can tell about the node of their machine, from the files of `sandstore init` and `join`.
#pragma once

#include <string>

#include "runtime/flags.h"

namespace sandstore {

// Returns a sentence with the remedy if the node advertises an IP address that this machine does not have, or else an
// empty string. That is intended behind address translation, so show it only while the node is not reached.
std::string changed_address_advice(const std::string& settings_path, const Environment& settings);

// Whether `sandstore leave` has erased `key_file`, and has renamed the settings beside it.
bool was_erased_by_leave(const std::string& key_file);

}  // namespace sandstore
