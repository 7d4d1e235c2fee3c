// A node's configuration file (--config): one YAML mapping from flag names to values. docs/reference/configuration.md
// describes it.
#pragma once

#include <string>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

// A ConfigReader (runtime/flags.h). Appends the file's settings in order, with the items of a list joined by commas.
// It does not check the keys. Returns an empty string, or else the problem with the file's name and line.
std::string read_config_file(const std::string& path, std::vector<FileSetting>* settings);

}  // namespace sandstore
