// Compares a bucket on two servers as a client would see them. It shares no code with the copy except the HTTP client,
// and uses only ordinary requests: listings of versions, HEAD, tags, locks and settings. So a fault of the copy, or of
// the listings that it relies on, does not hide itself here.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "apps/s3/endpoint.h"
#include "apps/s3_import/losses.h"
#include "apps/s3_import/settings_plan.h"
#include "runtime/thread_mutex.h"

namespace sandstore::s3_import {

// Prints and counts what is found, over all buckets. Thread safe.
class Differences {
 public:
    explicit Differences(LossKinds accepted) : accepted_(std::move(accepted)) {}

    // `kinds` are the losses that explain it. It is accepted if there are some, and all of them are accepted.
    void add(const std::string& where, const std::string& what, const LossKinds& kinds = {});
    void add_compared(uint64_t versions);
    void add_client_change();

    uint64_t unaccepted() const;
    std::string summary() const;

 private:
    const LossKinds accepted_;
    mutable ThreadMutex mutex_;
    uint64_t compared_ GUARDED_BY(mutex_) = 0;
    uint64_t unaccepted_ GUARDED_BY(mutex_) = 0;
    uint64_t accepted_count_ GUARDED_BY(mutex_) = 0;
    uint64_t client_changes_ GUARDED_BY(mutex_) = 0;
};

struct ComparisonTerms {
    s3::Endpoint& source;
    s3::Endpoint& target;
    std::string bucket;
    const SettingsPlan& settings;            // Only to explain differences.
    const std::vector<std::string>& drives;  // MinIO's, for find_hidden_keys().
    bool is_minio = false;
    bool is_open = false;             // A closed bucket has only its versioning and object lock settings.
    bool reads_back = false;          // Compares all bytes. Otherwise only those of versions whose ETags differ.
    uint64_t opened_us = UINT64_MAX;  // A key that a client has written at the target since then is not compared.
    size_t threads = 1;
};

// What cannot be read counts as a difference. Throws std::runtime_error if a listing fails or a server is unreachable.
void compare_bucket(const ComparisonTerms& terms, Differences* differences);

}  // namespace sandstore::s3_import
