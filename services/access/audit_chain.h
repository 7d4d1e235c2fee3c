// The lines of an audit log (docs/reference/formats.md): JSON objects, numbered, each signed together with the
// signature of the one before. Without the cluster's key nobody can change, add or take out a line unseen, except at
// the two ends.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "services/crypto/crypto.h"

namespace sandstore {

struct AuditEvent {
    std::string user;  // Empty: not known.
    std::string access_key;
    std::string source;     // "10.0.0.7:41234"
    std::string operation;  // "rename"
    std::string action;     // "fs:Write"
    std::string resource;
    std::string subject;  // "/a -> /b"
    std::string request;  // Its id.
    std::string result;   // "OK", "EACCES", "UNKNOWN"
    std::string why;
    uint64_t wall_us = 0;
    std::string route = {};   // How the request came: "native", "http GET /status", "s3 PUT /bucket/key"
    std::string parent = {};  // Of a temporary key: the access key or the provider's user that it was issued to.

    size_t bytes() const;  // That it takes in memory, about.
};

std::string iso_time(uint64_t wall_us);  // "2026-01-31T12:34:56.789012Z"

class AuditChain {
 public:
    // follow() also accepts lines that were signed with one of `legacy_keys` (ClusterKey::legacy_for_audit()).
    explicit AuditChain(std::string_view key, const std::vector<std::string>& legacy_keys = {});

    void sign_with(std::string_view key) { signers_.front() = Signer(key); }
    std::string add(std::string_view node, const AuditEvent& event);  // The next line, without its newline.
    // Goes on behind this line. A sentence, and nothing has changed, when it is not whole, or is not the next one. The
    // first that a chain sees may have any number.
    std::string follow(std::string_view line);
    uint64_t last_number() const { return number_; }
    size_t last_signer() const { return last_signer_; }  // In follow(). 0: `key`; n: the nth of `legacy_keys`.

 private:
    std::vector<Signer> signers_;  // The current key, then the legacy ones.
    uint64_t number_ = 0;
    size_t last_signer_ = 0;
    std::string hash_;
};

struct AuditCheck {
    uint64_t first = 0;  // Numbers of the lines that are good. 0: there are none.
    uint64_t last = 0;
    std::string problem;     // With file and line. Empty: none.
    size_t last_signer = 0;  // Of the line `last`, as in AuditChain.
};
// The file, after those that it was rotated to.
AuditCheck verify_audit_log(const std::string& path, std::string_view key,
                            const std::vector<std::string>& legacy_keys = {});

}  // namespace sandstore
