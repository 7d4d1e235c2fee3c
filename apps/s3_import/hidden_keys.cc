#include "apps/s3_import/hidden_keys.h"

#include <filesystem>
#include <stdexcept>
#include <string_view>
#include <system_error>

#include "apps/copy/interruption.h"
#include "runtime/text.h"

namespace sandstore::s3_import {
namespace {

using KeyVisitor = std::function<void(const std::string& key)>;

constexpr std::string_view kSlashSuffix = "__XLDIR__";  // Stands for the slash at the end of a key.

// The server is running, so directories come and go.
void check_drive_error(const std::filesystem::path& path, const std::error_code& error) {
    if (error && error != std::errc::no_such_file_or_directory && error != std::errc::not_a_directory)
        throw std::runtime_error(str_cat("cannot read ", path.string(), ": ", error.message()));
}

// A key has at most 1024 bytes, which bounds the recursion.
void walk_drive(const std::filesystem::path& directory, const std::string& prefix, bool is_below_object,
                const KeyVisitor& visit) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
        throw_if_interrupted();
        std::error_code ignored;
        if (at->is_symlink(ignored) || !at->is_directory(ignored)) continue;
        std::string key = prefix + at->path().filename().string();
        std::error_code missing;
        const bool is_object = std::filesystem::exists(at->path() / "xl.meta", missing);
        check_drive_error(at->path(), missing);
        if (key.ends_with(kSlashSuffix)) key.replace(key.size() - kSlashSuffix.size(), kSlashSuffix.size(), "/");
        if (is_object && is_below_object) visit(key);
        if (!key.ends_with('/')) walk_drive(at->path(), key + "/", is_below_object || is_object, visit);
    }
    check_drive_error(directory, error);
}

}  // namespace

void find_hidden_keys(const std::vector<std::string>& drives, const std::string& bucket, const KeyVisitor& visit) {
    for (const std::filesystem::path drive : drives) {
        std::error_code ignored;
        if (!std::filesystem::exists(drive / ".minio.sys", ignored) ||
            !std::filesystem::exists(drive / bucket, ignored))
            throw std::runtime_error(
                str_cat(drive.string(), " is not a readable MinIO drive with the bucket ", bucket));
        walk_drive(drive / bucket, "", false, visit);
    }
}

}  // namespace sandstore::s3_import
