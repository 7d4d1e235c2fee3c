#include "apps/minio/drive_set.h"

#include <algorithm>
#include <map>
#include <set>
#include <stdexcept>

#include "net/tls/signer.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"

namespace sandstore {

DriveSet::DriveSet(std::vector<std::string> paths, bool has_default_credentials)
    : paths_(std::move(paths)), has_default_credentials_(has_default_credentials), drives_(paths_.size()) {}

bool DriveSet::is_ours(const Drive& drive) const {
    return drive.contents && !server_.empty() && drive.contents->label.server == server_;
}

bool DriveSet::is_new() const {
    return server_.empty() && std::ranges::all_of(drives_, [](const Drive& drive) {
               return drive.contents && drive.contents->is_empty();
           });
}

void DriveSet::create() {
    SANDSTORE_CHECK(is_new(), "creating a server on drives that are not empty");
    server_ = to_hex(random_bytes(8));
    host_ = str_cat("host-", server_.substr(0, 8));  // Not the host name, which changes with each container.
    cluster_key_ = to_hex(random_bytes(kKeyBytes)) + "\n";
    for (Drive& drive : drives_) {
        if (drive.contents) drive.contents->is_marked_new = true;
    }
}

// A majority decides at once, so that a drive that hangs does not delay the start.
void DriveSet::choose_server() {
    std::map<std::string, size_t> votes;
    std::set<std::pair<uint64_t, uint64_t>> empty_directories;
    std::string error;
    size_t known = 0;
    for (size_t i = 0; i < drives_.size(); ++i) {
        const std::optional<DriveContents>& found = drives_[i].contents;
        if (!found) continue;
        ++known;
        if (error.empty()) error = found->error;
        if (found->is_empty() && found->inode != 0 && !empty_directories.emplace(found->device, found->inode).second)
            error = str_cat(paths_[i], " is the same directory as another drive");
        const std::string& server = found->label.server;
        if (!server.empty() && ++votes[server] > drives_.size() / 2) server_ = server;
    }
    if (!server_.empty() || known < drives_.size()) return;
    if (votes.size() > 1) throw std::runtime_error("the drives belong to different servers; nothing was changed");
    if (votes.empty() && !error.empty()) throw std::runtime_error(error);
    if (!votes.empty()) server_ = votes.begin()->first;
}

bool DriveSet::identify() {
    if (server_.empty()) choose_server();
    for (size_t i = 0; i < drives_.size(); ++i) {
        const std::optional<DriveContents>& found = drives_[i].contents;
        if (!found || !is_ours(drives_[i])) continue;
        if (found->label.drives != drives_.size()) {
            throw std::runtime_error(str_cat(paths_[i], " is one of ", found->label.drives, " drives, but ",
                                             drives_.size(), " are named. The number cannot change: name a failed ",
                                             "drive too"));
        }
        // Otherwise the node of a new drive would open the data to everyone.
        if (has_default_credentials_ && found->has_own_credentials) {
            throw std::runtime_error(str_cat(paths_[i], " was last served with its own credentials, but none are set ",
                                             "now; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD"));
        }
        if (cluster_key_.empty()) cluster_key_ = found->cluster_key;
        if (host_.empty()) host_ = found->label.host;
    }
    return !server_.empty();
}

// Returns 0 while another drive is missing, because a new drive must not take the number of one that may return.
uint32_t DriveSet::free_number(std::string* reason) const {
    std::set<uint32_t> taken;
    for (size_t i = 0; i < drives_.size(); ++i) {
        const std::optional<DriveContents>& found = drives_[i].contents;
        if (found && (found->is_marked_new || (is_ours(drives_[i]) && taken.insert(found->label.number).second)))
            continue;
        *reason = str_cat("it is new, and is used once ", paths_[i], " is back or replaced too");
        return 0;
    }
    uint32_t number = 1;
    while (taken.contains(number)) ++number;
    return number;
}

std::optional<DriveContents> DriveSet::admit(size_t drive, std::string* reason) {
    std::optional<DriveContents>& found = drives_[drive].contents;
    if (!found) return std::nullopt;
    if (found->is_marked_new) {
        const uint32_t number = free_number(reason);
        if (number == 0) return std::nullopt;
        found->label = {server_, number, static_cast<uint32_t>(drives_.size()), host_};
        found->cluster_key = cluster_key_;
        found->is_marked_new = false;
    }
    const auto twin = std::ranges::find_if(drives_, [&label = found->label](const Drive& other) {
        return other.is_running && other.contents && other.contents->label == label;
    });
    if (!found->error.empty()) {
        *reason = found->error;
    } else if (found->is_empty()) {
        *reason =
            str_cat("it is empty. Mount it, or if it is a new drive, run `touch ", new_drive_mark(paths_[drive]), "`");
    } else if (!is_ours(drives_[drive])) {
        *reason = "it belongs to another server";
    } else if (twin != drives_.end()) {
        *reason = str_cat("it has the same label as ", paths_[twin - drives_.begin()]);
    } else {
        drives_[drive].is_running = true;
        return found;
    }
    return std::nullopt;
}

std::string DriveSet::shared_file_system(size_t drive) const {
    const std::optional<DriveContents>& own = drives_[drive].contents;
    for (size_t i = 0; own && i < drives_.size(); ++i) {
        const std::optional<DriveContents>& other = drives_[i].contents;
        if (i != drive && drives_[i].is_running && other && other->device == own->device) return paths_[i];
    }
    return "";
}

}  // namespace sandstore
