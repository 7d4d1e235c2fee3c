// The identities in the first group's state (messages/access.proto): records by their paths, kept as they come. What
// they mean is for the gates to say, so that no replica's state depends on how its program reads a policy. Copying a
// table costs nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actors/state/cow_map.h"
#include "actors/state/outcome.h"
#include "messages/access.pb.h"

namespace sandstore {

class IdentityTable {
 public:
    using Records = CowMap<std::string, std::string>;

    static constexpr size_t kPathBytesMax = 128;
    static constexpr size_t kRecordBytesMax = 32 << 10;
    static constexpr size_t kBytesMax = 2 << 20;  // All of them fit into one answer: some 5,000 users with a key each.
    static constexpr size_t kRecentChangesMax = 64;

    // `index`: of the entry in the log, and the version from now on.
    Outcome change(const pb::ChangeIdentities& change, uint64_t index);
    void fill(const pb::ReadIdentities& known, pb::Identities* identities) const;

    uint64_t version() const { return version_; }  // 0: there never were any.
    const Records& records() const { return records_; }
    uint64_t hash() const { return hash_ + version_; }
    uint64_t walk_hash() const;  // The same, computed from scratch.

    // From a snapshot. False: no table holds such a record beside those before.
    void restore_version(uint64_t version) { version_ = version; }
    bool restore(const std::string& path, const std::string& json);

    void persist(auto& archive) { archive(records_, version_, bytes_, hash_); }
    bool discard(size_t* nodes) { return records_.discard(nodes); }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    static uint64_t hash_of(std::string_view path, std::string_view json);

    void set(const std::string& path, const std::string& json);

    Records records_;
    uint64_t version_ = 0;
    uint64_t bytes_ = 0;
    uint64_t hash_ = 0;
    // The paths of the latest changes, by the version that each replaced. Not replicated state, and never stored.
    CowMap<uint64_t, std::vector<std::string>> recent_;
};

}  // namespace sandstore
