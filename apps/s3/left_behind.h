// Counts what `migrate --from` does not carry over, or carries over with less protection. It only reads. Whatever it
// cannot check is named too, so that silence means that nothing was lost.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "apps/copy/copier.h"
#include "apps/s3/place.h"
#include "runtime/thread_mutex.h"

namespace sandstore::s3 {

class LeftBehind {
 public:
    // Both are prefixes. `listing` is a response of the source to a listing.
    LeftBehind(Place from, Place to, const Reply& listing);

    // For each object that the destination has now, or would have after a dry run. Thread safe. Throws only if a
    // service is unreachable.
    void inspect(const FileCopy& file);

    // Adds what belongs to the bucket, and returns one line for each kind of loss. Throws only after a signal.
    std::vector<std::string> finish();

 private:
    void compare_headers(const Place& source, const Place& target);
    void inspect_acl(const Place& source);
    void count_versions();
    void compare_settings();
    void count(const std::string& what, uint64_t number = 1);
    template <typename Check>
    void check_bucket(const std::string& what, const Check& check);
    std::string sample_key();

    const Place from_;
    const Place to_;
    bool is_minio_;
    ThreadMutex mutex_;
    std::map<std::string, uint64_t> counts_ GUARDED_BY(mutex_);  // By the text that follows the number.
    std::vector<std::string> notices_;
    std::string sample_key_
        GUARDED_BY(mutex_);  // Any key of the source, on which the permission to read locks is tried.
};

}  // namespace sandstore::s3
