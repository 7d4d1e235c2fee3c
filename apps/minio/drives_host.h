// A host with a node for each drive, as `sandstore server` and `sandstore node --drives` describe it, and the start of
// one of those nodes. Functions throw std::invalid_argument for a wrong setting, and otherwise std::runtime_error.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "apps/minio/drive_set.h"
#include "apps/minio/drive_settings.h"
#include "apps/minio/host_keys.h"
#include "apps/node/node_command.h"
#include "runtime/flags.h"

namespace sandstore {

struct DrivesHost {
    // Appends these to the paths of `wishes`, as its metadata drives. `list` is the value of --metadata-drives.
    void add_metadata_drives(const std::string& list);

    DriveSettings settings() const;
    bool has_key_directory() const { return wishes.form != HostWishes::Form::kConfigured; }
    std::optional<HostCertificate> certificate(const KeyDirectory& keys) const;  // Nothing: the host issues none.

    // In the child of `directory`: claims the drive, and runs its node. Returns the exit status.
    int run_drive(const std::string& directory, const Admission& admission, const KeyDirectory& keys) const;
    // In the child process of apps/node/next_start.h. It reads only that node's drive, because another may hang.
    std::string problem_of_next_start(std::span<const std::string> running) const;

    HostWishes wishes;  // A `first_address` without a port means free ports on 127.0.0.1.
    Environment variables;
    uint32_t tolerate = 0;                     // As in MinioMode.
    std::vector<ListedHost> other_hosts = {};  // Of kListed,
    std::optional<RootSeal> seal = {};         // and likewise.
    // Runs a node whose variables follow from the host's, and returns its exit status.
    std::function<int(const DeriveVariables&)> run_node = {};
};

// The address of drive `number`, whose port follows that of drive 1.
HostPort address_of_drive(HostPort first, uint32_t number);

// Makes `sandstore node --drives` a supervisor.
void enable_node_drives();

}  // namespace sandstore
