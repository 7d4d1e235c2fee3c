// The -o options of `sandstore mount`. /etc/fstab and systemd can pass nothing else, so every flag of the command is
// also an option, beside those of mount(8) and of the kernel.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "apps/mount/mounted.h"
#include "runtime/flags.h"

namespace sandstore {

struct MountArguments {
    std::vector<std::string> flags;    // For parse_flags(): the command line, with options turned into flags.
    std::vector<std::string> options;  // The options that are not flags, in order.
};

// Collects all -o arguments, or without any the variable SANDSTORE_OPTIONS. An option that is named like a flag of
// `spec` overrides that flag.
MountArguments expand_mount_options(std::span<const std::string> arguments, const Environment& environment,
                                    const CommandSpec& spec);

// Applies MountArguments::options after parse_flags(). `is_sloppy` skips unknown options with a warning, as mount -s
// asks. Returns an empty string, or what is wrong; never the value of an unknown option, which may be a secret.
std::string apply_mount_options(const std::vector<std::string>& options, bool is_sloppy, MountSettings* settings);

// Reads SERVER:PORT,...[:/DIRECTORY] into the settings. The servers may be left out before the colon, and the colon
// after them. Returns an empty string, or what is wrong.
std::string apply_mount_source(std::string_view source, MountSettings* settings);

// Overwrites secret keys in the process's own arguments, which every user can read with ps.
void hide_secret_arguments(int argc, char** argv);

}  // namespace sandstore
