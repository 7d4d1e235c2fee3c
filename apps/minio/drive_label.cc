#include "apps/minio/drive_label.h"

#include <sys/stat.h>
#include <unistd.h>

#include <system_error>

#include "actors/chunk/disk_mark.h"
#include "actors/cluster/identity.h"
#include "apps/common/drive_defaults.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/minio/server_directory.h"
#include "runtime/check.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr int kDriveLabelFormat = 1;

Json::Value label_json(const DriveLabel& label) {
    Json::Value json;
    json["format"] = kDriveLabelFormat;
    json["server"] = label.server;
    json["number"] = label.number;
    json["drives"] = label.drives;
    if (!label.host.empty()) json["host"] = label.host;
    return json;
}

DriveLabel label_in(const Json::Value& json) {
    if (!json.isObject() || json["format"] != kDriveLabelFormat || !json["number"].isUInt() || !json["drives"].isUInt())
        return {};
    return {json_string(json, "server").value_or(""), json["number"].asUInt(), json["drives"].asUInt(),
            json_string(json, "host").value_or("")};
}

// A file that cannot be examined must not count as absent.
bool is_on_drive(const std::string& path) {
    if (::access(path.c_str(), F_OK) == 0) return true;
    const int error = errno;
    if (error == ENOENT) return false;
    throw std::system_error(error, std::generic_category(), "cannot read " + path);
}

std::string read_from_drive(const std::string& path) {
    std::string error;
    std::optional<std::string> bytes = read_input_bytes(path, kKeyInputBytesMax, &error);
    if (!bytes) throw std::runtime_error(str_cat("cannot read ", path, ": ", error));
    return std::move(*bytes);
}

void check_drive_write(int error, const std::string& path) {
    if (error != 0) throw std::system_error(error, std::generic_category(), "cannot write " + path);
}

DriveContents inspect_drive(const ServerDirectory& drive) {
    DriveContents found;
    if (struct stat facts{}; ::stat(drive.path.c_str(), &facts) == 0) {
        found.device = facts.st_dev;
        found.inode = facts.st_ino;
    }
    if (!is_on_drive(drive.label_path)) {
        if (is_on_drive(str_cat(drive.node_path, "/", kIdentityFile))) {
            throw std::runtime_error(str_cat(drive.path, " holds data, but has no drive label. Serve a single ",
                                             "directory alone, and copy its buckets with `sandstore migrate`"));
        }
        found.is_marked_new = is_on_drive(new_drive_mark(drive.path));
        return found;
    }
    std::string ignored;
    found.label = label_in(parse_json(read_from_drive(drive.label_path), &ignored).value_or(Json::Value()));
    if (found.label.server.empty() || found.label.number == 0 || found.label.number > found.label.drives)
        throw std::runtime_error(str_cat(drive.label_path, " is damaged, or of a later release"));
    cluster_key_in(drive.cluster_key_path);  // It throws if the key cannot be used.
    found.cluster_key = read_from_drive(drive.cluster_key_path);
    found.has_own_credentials = is_on_drive(drive.credentials_mark_path);
    return found;
}

}  // namespace

std::string node_of_drive(size_t number) {
    return str_cat(kDriveNodePrefix, number);
}

DriveContents DriveContents::read(const std::string& directory) {
    try {
        return inspect_drive(ServerDirectory(directory));
    } catch (const std::runtime_error& why) {
        DriveContents unusable;
        unusable.error = escape_invalid_utf8(why.what());
        return unusable;
    }
}

DriveContents DriveContents::from_json(const Json::Value& json) {
    return {json["error"].asString(),
            label_in(json),
            s3::url_decode(json["key"].asString()),
            json["new"].asBool(),
            json["credentials"].asBool(),
            json["device"].asUInt64(),
            json["inode"].asUInt64()};
}

Json::Value DriveContents::to_json() const {
    Json::Value json = label_json(label);
    json["error"] = error;
    json["key"] = s3::url_encode(cluster_key);
    json["new"] = is_marked_new;
    json["credentials"] = has_own_credentials;
    json["device"] = Json::UInt64{device};
    json["inode"] = Json::UInt64{inode};
    return json;
}

std::string new_drive_mark(const std::string& directory) {
    return str_cat(directory, "/", kNewDiskFile);
}

void mark_drive_new(const std::string& directory) {
    check_drive_write(make_directories(directory), directory);
    check_drive_write(write_file_durably(new_drive_mark(directory), ""), directory);
}

void claim_drive(const std::string& directory, const DriveContents& wanted) {
    const ServerDirectory drive(directory);
    const DriveContents found = inspect_drive(drive);
    if (found.is_marked_new) {
        SANDSTORE_CHECK(found.is_empty() && !wanted.cluster_key.empty(), "labelling ", directory);
        check_drive_write(create_private_directory(drive.own_path).value(), drive.own_path);
        check_drive_write(write_file_durably(drive.cluster_key_path, wanted.cluster_key), drive.cluster_key_path);
        check_drive_write(write_file_durably(drive.label_path, json_line(label_json(wanted.label)) + "\n"),
                          drive.label_path);
        check_drive_write(sync_directory_of(drive.own_path), directory);
    } else if (found.label != wanted.label) {
        throw std::runtime_error(str_cat(directory, " was exchanged while its node started"));
    }
    ::unlink(new_drive_mark(directory).c_str());
}

}  // namespace sandstore
