// Warnings about keys in places that a reboot empties: tmpfs, ramfs, and /run and /tmp on any file system. Symbolic
// links are followed. A disk that is mounted below /run or /tmp counts as persistent.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// For a command that has created a secret at `path`: warns on stderr if a reboot would delete it. `what` names the
// secret, as in "the cluster key".
void warn_if_volatile(std::string_view what, const std::string& path);
// The same for a secret that was printed, if standard output is redirected to a file.
void warn_if_stdout_is_volatile(std::string_view what);

// For a key file that is in use: returns a sentence if a reboot would delete it but not the data at `data_path` with
// it, and otherwise an empty string. Docker secrets, systemd credentials and the files of a Kubernetes pod are
// delivered again at each start, so they are no risk. `data_path` is empty for data that is not on this machine.
std::string risk_of_key_file(const std::string& path, const std::string& data_path);
inline constexpr const char* kVolatileKeyAdvice =
    "copy it to persistent storage now, unless something restores it at each boot";

// The flags that name a node's irreplaceable key files.
inline constexpr const char* kKeyFileFlags[] = {"encryption_key_file", "cluster_key_file", "tls_ca_key_file"};

}  // namespace sandstore
