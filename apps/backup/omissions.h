// The files and objects that a backup could not read. They are recorded in the backup, so that `list`, `verify` and
// `restore` can report them too.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "client/result.h"
#include "runtime/text.h"

namespace sandstore {

// Bounds the paths and reasons of one backup, which must fit into the manifest's header.
inline constexpr size_t kOmissionBytesMax = size_t{16} << 20;

class Omissions {
 public:
    // Records `path`, or replaces its reason. Fails with EIO once kOmissionBytesMax is reached.
    ClientStatus add(const std::string& path, const std::string& reason) {
        remove(path);
        if (bytes_ + path.size() + reason.size() > kOmissionBytesMax) {
            return ClientStatus(pb::STATUS_EIO, str_cat("more than ", reasons_.size(),
                                                        " files and objects cannot be read; run `sandstore fsck`"));
        }
        bytes_ += path.size() + reason.size();
        reasons_[path] = reason;
        return {};
    }

    // The same as an OnLoss (apps/salvage/damaged_pages.h), which throws the failure.
    auto recorder() {
        return [this](const std::string& path, const std::string& reason) {
            if (const ClientStatus status = add(path, reason); !status.ok()) throw ClientStatus(status);
        };
    }

    // Does nothing if `path` is not recorded.
    void remove(const std::string& path) {
        const auto found = reasons_.find(path);
        if (found == reasons_.end()) return;
        bytes_ -= path.size() + found->second.size();
        reasons_.erase(found);
    }

    // Absolute path -> reason.
    const std::map<std::string, std::string>& reasons() const { return reasons_; }

 private:
    std::map<std::string, std::string> reasons_;
    size_t bytes_ = 0;
};

}  // namespace sandstore
