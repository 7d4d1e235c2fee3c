// Keeps one certificate valid while time passes and its CA is replaced. It does no I/O and reads no clock.
//
// The certificate keeps its key, so one atomic file replacement renews it. That happens after two thirds of its
// lifetime, or at once if it is shorter than `days` and the CA now allows more.
//
// Peers learn of a CA with a new key at different times, so that change has three steps, `overlap_s` apart:
//   1. Both CAs are trusted. The old certificate stays, followed by the old CA cross-signed by the new one, so that a
//      peer accepts it with either CA. A path length of 0 allows the cross-signature only between CAs of one name.
//   2. The new CA signs the certificate.
//   3. The old CA is no longer trusted.
// Nothing else is stored, so a restart only starts the overlap again.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "services/crypto/certificates.h"

namespace sandstore {

class CertificateRenewal {
 public:
    // The contents of two PEM files.
    struct Files {
        std::string certificate;  // With its chain.
        std::string trusted;      // Its owner's CA file, without the CAs above the signing one. Empty at first.
    };

    CertificateRenewal(uint32_t days, int64_t overlap_s) : days_(days), overlap_s_(overlap_s) {}

    // Brings `files` up to date with `authority` at `now_s` (Unix time). Returns an empty string, or else why the
    // certificate cannot be renewed. `files` is usable in both cases.
    std::string update(const Certificate& authority, int64_t now_s, Files* files);

 private:
    std::string with_retired(const std::string& ca_file, const std::string& trusted, int64_t now_s);

    const uint32_t days_;
    const int64_t overlap_s_;
    std::map<std::string, int64_t> retired_;  // PEM blocks that have left the CA file, and since when.
    std::string next_issuer_;                 // During step 1: the new CA's certificate.
    int64_t switch_at_s_ = 0;                 // When step 2 is due.
};

}  // namespace sandstore
