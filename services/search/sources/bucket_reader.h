// The current versions of a bucket's objects below a prefix, as a source.
#pragma once

#include <map>
#include <optional>

#include "services/objects/object_store.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// Returns null if there is no such bucket.
Task<s3::BucketPointer> find_source_bucket(s3::ObjectStore& store, std::string name);

class BucketReader final : public SourceReader {
 public:
    BucketReader(s3::ObjectStore& store, std::string bucket, std::string prefix)
        : store_(store), name_(std::move(bucket)), prefix_(std::move(prefix)) {}

    Task<SourceChanges> poll() override;
    std::string identity() const override { return bucket_ ? bucket_->settings.id() : ""; }
    Task<SourcePage> list(std::string below, std::string after, size_t limit) override;
    Task<std::vector<SourceEntry>> look_up(std::vector<std::string> keys) override;
    Task<> read(SourceItem* item) override;

 private:
    // The position in each range's history. A key names the group, its rows and its last forced recovery, so a split,
    // a merge or a recovery starts a new history.
    using Versions = std::map<std::string, uint64_t>;

    Task<> poll_range(std::string table, pb::Group group, Versions* versions, SourceChanges* changes);
    Task<std::optional<pb::ObjectVersion>> current_version(s3::BucketPointer bucket, std::string key, bool with_data);

    s3::ObjectStore& store_;
    const std::string name_;
    const std::string prefix_;
    s3::BucketPointer bucket_;
    std::optional<Versions> versions_;  // Empty before the first poll.
};

}  // namespace sandstore::search
