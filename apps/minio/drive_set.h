// Decides which node may run on which drive of a host, from what was last seen on each drive and heard from the other
// hosts. No I/O, no clock and no randomness.
//
// - A cluster is created only if all drives of all named hosts are empty, and none looks like a missing mount.
// - Later, an empty directory counts as a missing mount until the operator marks it as new.
// - A new drive replaces a lost one, or else gets a number that no drive has had. It waits while another directory is
//   missing, whose drive may return.
// - A drive of another server, a retired one, or a second one with the same number is never used.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "apps/minio/drive_contents.h"
#include "apps/minio/host_greeting.h"

namespace sandstore {

// What the operator has asked for.
struct HostWishes {
    enum class Form : uint8_t {
        kAlone,       // `sandstore server DIRECTORY...`
        kListed,      // `sandstore server URL...`: the other hosts say whether there is a cluster.
        kConfigured,  // By `init` or `join`, which have marked the drives, and keep the keys elsewhere.
    };

    Form form = Form::kAlone;
    std::vector<std::string> paths = {};
    std::set<size_t> metadata_drives = {};  // Indexes into `paths`. Empty: SSDs among more spinning drives are.
    std::string new_server = {};            // A random HostRecord::server, in case the host is new.
    bool has_default_credentials = false;
    bool mixes_mounts = false;     // Where plain directories are is no sign of a missing mount.
    std::string single_node = {};  // The node ID with which a single directory was served.
    std::string name = {};         // Unless kAlone: the host's,
    HostPort first_address = {};   // and where the others reach its drive number 1.
    std::string list = {};         // Of kListed: as in HostGreeting.
    bool is_first = false;         // Unless kAlone: this host creates the cluster if there is none.
    ClusterNews configured = {};   // Of kConfigured.
    // An empty directory on a file system up to this size is a sign of a missing mount. 0: none is.
    uint64_t system_disk_bytes_max = 0;
};

class DriveSet {
 public:
    explicit DriveSet(HostWishes wishes);

    void note(size_t drive, DriveContents contents);
    void confirm(size_t drive);                                // Its node runs, so it has stored the label of admit().
    void forget(size_t drive) { drives_[drive] = {}; }         // Its node has ended, or it does not respond.
    void note_greetings(std::vector<HostGreeting> greetings);  // One of each other host.
    // The committed members of the cluster, and those that it has removed.
    void note_members(const ClusterNews& news);

    // Draws the conclusions. Until `may_hurry`, it waits for all drives instead of going by a majority. Returns true if
    // the caller must now mark all drives as new. Throws std::runtime_error if the server must not run.
    bool decide(bool may_hurry);

    const std::optional<HostRecord>& record() const { return record_; }  // Nothing: the host is not identified.
    const ClusterNews& news() const { return news_; }
    const HostKeys& keys() const { return keys_; }  // The newest that were seen.
    bool must_create_keys() const { return must_create_keys_; }
    void note_keys(const HostKeys& keys);
    bool needs_greetings() const;       // It cannot go on without the other hosts.
    HostGreeting own_greeting() const;  // For as long as no node runs.

    // Returns the label with which a node now runs on the drive, or nothing and perhaps a reason.
    std::optional<DriveLabel> admit(size_t drive, std::string* reason);
    // Returns the label that the drive should have, once for each change. Nothing: it has it, or is not this host's.
    std::optional<DriveLabel> take_new_label(size_t drive);
    bool has_label(size_t drive) const;
    bool is_marked_new(size_t drive) const;
    bool is_retired(size_t drive) const;
    std::vector<uint32_t> numbers_without_node() const;  // Of those that are not retired.
    std::string shared_file_system(size_t drive) const;  // A running drive that is on the same one, or "".

 private:
    struct Drive {
        std::optional<DriveContents> contents;
        bool is_running = false;
    };

    bool is_ours(const Drive& drive) const;
    bool knows_all() const;
    void choose_server(bool may_hurry);
    void check_labels();
    bool begin();
    void adopt_single(size_t drive);
    std::string why_not_new() const;
    bool join(const ClusterNews& news);
    std::string why_others_are_not(HostGreeting::State state) const;
    const HostGreeting* running_greeting() const;
    void settle_keys();
    bool may_run() const;
    bool number_new_drive(size_t drive, std::string* reason);
    bool is_for_metadata(size_t drive) const;

    const HostWishes wishes_;
    std::vector<Drive> drives_;
    std::optional<HostRecord> record_;
    std::optional<std::vector<HostGreeting>> greetings_;
    ClusterNews news_;
    HostKeys keys_;
    // New numbers that have not been seen as members. A removal of that ID was of an earlier host with this name.
    std::set<uint32_t> joining_;
    uint32_t founders_ = 0;       // The highest DriveLabel::founders of this host.
    bool lacks_founder_ = false;  // The only founder has not stored its label yet. No other drive gets one before it.
    bool must_create_keys_ = false;
    std::string waits_for_;  // Why no node may run. Empty: no reason is known.
};

}  // namespace sandstore
