#include "apps/minio/drive_contents.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <stdexcept>
#include <system_error>

#include "actors/chunk/disk_mark.h"
#include "actors/cluster/identity.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/minio/mounts.h"
#include "apps/minio/server_directory.h"
#include "runtime/check.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

constexpr size_t kDriveFileBytesMax = 1 << 20;
constexpr std::string_view kDriveKeysPurpose = "keys on a drive";

// The node's start, a key rotation and the supervisor's updates each write on a thread of their own.
ThreadMutex drive_files_mutex;  // Guards no field, but the files on the drives.

// A file that cannot be examined must not count as absent.
bool is_on_drive(const std::string& path) {
    if (::access(path.c_str(), F_OK) == 0) return true;
    const int error = errno;
    if (error == ENOENT) return false;
    throw std::system_error(error, std::generic_category(), "cannot read " + path);
}

std::string read_from_drive(const std::string& path) {
    std::string error;
    std::optional<std::string> bytes = read_input_bytes(path, kDriveFileBytesMax, &error);
    if (!bytes) throw std::runtime_error(str_cat("cannot read ", path, ": ", error));
    return std::move(*bytes);
}

void check_drive_write(int error, const std::string& path) {
    if (error != 0) throw std::system_error(error, std::generic_category(), "cannot write " + path);
}

// A full drive must still start, so an unchanged file is not written.
void update_on_drive(const std::string& path, const std::string& bytes) {
    if (!is_on_drive(path) || read_from_drive(path) != bytes) check_drive_write(write_file_durably(path, bytes), path);
}

void erase_from_drive(const std::string& path) {
    if (::unlink(path.c_str()) == 0) check_drive_write(sync_directory_of(path), path);
}

DriveLabel label_on_drive(const ServerDirectory& drive) {
    std::string ignored;
    const std::optional<DriveLabel> label =
        DriveLabel::from_json(parse_json(read_from_drive(drive.label_path), &ignored).value_or(Json::Value()));
    if (!label) throw std::runtime_error(str_cat(drive.label_path, " is damaged, or of a later release"));
    return *label;
}

HostKeys keys_on_drive(const ServerDirectory& drive, const RootSeal* seal) {
    if (seal != nullptr && is_on_drive(drive.sealed_keys_path)) {
        if (const auto json = seal->open(kDriveKeysPurpose, read_from_drive(drive.sealed_keys_path)))
            return HostKeys::from_json(*json);
        throw std::runtime_error(str_cat(drive.sealed_keys_path, " is damaged, or was encrypted with other root ",
                                         "credentials. After a change of the password, set MINIO_ROOT_PASSWORD_OLD ",
                                         "for one start"));
    }
    if (!is_on_drive(drive.cluster_key_path)) return {};
    cluster_key_in(drive.cluster_key_path);  // It throws if the key cannot be used.
    return {read_from_drive(drive.cluster_key_path)};
}

DriveContents inspect_drive(const ServerDirectory& drive, const RootSeal* seal) {
    drive.check(false);
    DriveContents found;
    if (struct stat facts{}; ::stat(drive.path.c_str(), &facts) == 0) {
        found.device = facts.st_dev;
        found.inode = facts.st_ino;
        found.is_rotational = is_rotational_device(facts.st_dev);
    }
    if (has_hidden_server(drive.path)) {
        found.is_hidden = true;
        return found;
    }
    if (is_on_drive(drive.label_path)) {
        found.label = label_on_drive(drive);
    } else {
        found.is_single = is_on_drive(str_cat(drive.node_path, "/", kIdentityFile));
    }
    if (found.is_empty()) {
        found.is_marked_new = is_on_drive(new_drive_mark(drive.path)) && has_new_drive_mark(drive.path);
        found.bytes = file_system_bytes(drive.path);
        found.missing_mount = escape_invalid_utf8(missing_mount(drive.path));
        found.is_mount_point = is_mount_point(drive.path);
    } else {
        found.keys = keys_on_drive(drive, seal);
        found.has_own_credentials = is_on_drive(drive.credentials_mark_path);
    }
    return found;
}

void check_same_drive(const std::string& directory, const DriveLabel& found, const DriveLabel& wanted) {
    if (found.record.server != wanted.record.server || found.number != wanted.number)
        throw std::runtime_error(str_cat(directory, " was exchanged while its node started"));
}

void write_drive_keys(const ServerDirectory& drive, const HostKeys& keys, const RootSeal* seal) {
    SANDSTORE_CHECK(!keys.is_empty() && (seal != nullptr || !keys.has_ca()), "storing keys on ", drive.path);
    if (seal == nullptr) return update_on_drive(drive.cluster_key_path, keys.cluster_key);
    const std::string& path = drive.sealed_keys_path;
    const bool is_stored = is_on_drive(path) && seal->without_former().open(kDriveKeysPurpose, read_from_drive(path)) ==
                                                    std::optional(keys.to_json());
    if (!is_stored) check_drive_write(write_file_durably(path, seal->close(kDriveKeysPurpose, keys.to_json())), path);
    erase_from_drive(drive.cluster_key_path);
}

}  // namespace

DriveContents DriveContents::read(const std::string& directory, const RootSeal* seal) {
    try {
        return inspect_drive(ServerDirectory(directory), seal);
    } catch (const std::runtime_error& why) {
        DriveContents unusable;
        unusable.error = escape_invalid_utf8(why.what());
        return unusable;
    }
}

DriveContents DriveContents::from_json(const Json::Value& json) {
    return {json["error"].asString(),
            DriveLabel::from_json(json["label"]).value_or(DriveLabel()),
            HostKeys::from_json(json["keys"]),
            json["single"].asBool(),
            json["new"].asBool(),
            json["credentials"].asBool(),
            json["missing_mount"].asString(),
            json["mount_point"].asBool(),
            json["rotational"].isBool() ? std::optional(json["rotational"].asBool()) : std::nullopt,
            json["device"].asUInt64(),
            json["inode"].asUInt64(),
            json["bytes"].asUInt64(),
            json["hidden"].asBool()};
}

Json::Value DriveContents::to_json() const {
    Json::Value json;
    json["error"] = error;
    if (has_label()) json["label"] = label.to_json();
    json["keys"] = keys.to_json();
    json["single"] = is_single;
    json["new"] = is_marked_new;
    json["credentials"] = has_own_credentials;
    json["missing_mount"] = missing_mount;
    json["mount_point"] = is_mount_point;
    if (is_rotational) json["rotational"] = *is_rotational;
    json["device"] = Json::UInt64{device};
    json["inode"] = Json::UInt64{inode};
    json["bytes"] = Json::UInt64{bytes};
    json["hidden"] = is_hidden;
    return json;
}

std::string new_drive_mark(const std::string& directory) {
    return str_cat(directory, "/", kNewDiskFile);
}

bool has_new_drive_mark(const std::string& directory) {
    return has_current_file(directory, new_drive_mark(directory));
}

bool has_hidden_server(const std::string& directory) {
    return exists(directory + "/.sandstore") && is_below_former_mount(directory) && !has_new_drive_mark(directory);
}

std::string advice_on_hidden_server(const std::string& directory) {
    return str_cat("a file system was mounted there when it was last served, and hid the data that it has now. ",
                   "Mount it, or to serve this data instead, run `touch ", new_drive_mark(directory), "`");
}

void mark_drive_new(const std::string& directory) {
    check_drive_write(make_directories(directory), directory);
    check_drive_write(write_file_durably(new_drive_mark(directory), ""), directory);
}

void claim_drive(const std::string& directory, const DriveLabel& label, const HostKeys& keys, const RootSeal* seal,
                 const std::string& members) {
    const MutexLock lock(drive_files_mutex);
    const ServerDirectory drive(directory);
    const DriveContents found = inspect_drive(drive, seal);
    const bool is_adopted = found.is_single && label.number == 1 && found.keys.cluster_key == keys.cluster_key;
    if (!found.is_marked_new && !is_adopted) check_same_drive(directory, found.label, label);
    check_drive_write(create_private_directory(drive.own_path).value(), drive.own_path);
    const auto write_label = [&] { update_on_drive(drive.label_path, json_line(label.to_json()) + "\n"); };
    // Without a label, a single directory would start alone, and create a key in place of the one that is sealed.
    if (is_adopted) write_label();
    if (!keys.is_empty() && !found.keys.is_newer_than(keys)) write_drive_keys(drive, keys, seal);
    if (found.is_marked_new && !members.empty()) update_on_drive(drive.members_path, members + "\n");
    if (found.label != label) write_label();
    if (found.is_marked_new) check_drive_write(sync_directory_of(drive.own_path), directory);
    remember_mount(directory);  // First, because without the mark an older note would hide the drive.
    erase_from_drive(new_drive_mark(directory));
}

void relabel_drive(const std::string& directory, const DriveLabel& label) {
    const MutexLock lock(drive_files_mutex);
    const ServerDirectory drive(directory);
    check_same_drive(directory, label_on_drive(drive), label);
    update_on_drive(drive.label_path, json_line(label.to_json()) + "\n");
    if (!label.record.retired.contains(label.number)) return;
    for (const std::string& path : {drive.cluster_key_path, drive.sealed_keys_path}) erase_from_drive(path);
}

void store_drive_keys(const std::string& directory, const HostKeys& keys, const RootSeal* seal) {
    const MutexLock lock(drive_files_mutex);
    write_drive_keys(ServerDirectory(directory), keys, seal);
}

}  // namespace sandstore
