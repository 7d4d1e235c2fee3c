// The current versions of a bucket's objects below a prefix, as a source.
#pragma once

#include <map>
#include <optional>

#include "services/objects/object_store.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// Returns null if there is no such bucket.
Task<s3::BucketPointer> find_source_bucket(s3::ObjectStore& store, std::string name);
std::string object_stamp(const s3::Bucket& bucket, const pb::ObjectVersion& object);  // For SourceEntry::stamp.

class BucketReader final : public SourceReader {
 public:
    // `subscriber` names its subscription of the bucket's journal, which ends by itself when it is no longer read.
    BucketReader(s3::ObjectStore& store, std::string bucket, std::string prefix, std::string subscriber)
        : store_(store), name_(std::move(bucket)), prefix_(std::move(prefix)), subscriber_(std::move(subscriber)) {}

    Task<SourceChanges> poll() override;
    std::string identity() const override { return bucket_ ? bucket_->settings.id() : ""; }
    Task<SourcePage> list(std::string below, std::string after, size_t limit) override;
    Task<std::vector<SourceEntry>> look_up(std::vector<std::string> keys) override;
    Task<> read(SourceItem* item) override;
    Task<std::string> layout_of(SourceEntry entry, uint64_t /*length*/) override { co_return entry.stamp; }

 private:
    Task<> poll_ranges();
    Task<> read_journal(s3::BucketPointer bucket, pb::Group group);
    Task<> compare_version(s3::BucketPointer bucket, pb::Group group);
    Task<std::optional<pb::ObjectVersion>> current_version(s3::BucketPointer bucket, std::string key, bool with_data);

    s3::ObjectStore& store_;
    const std::string name_;
    const std::string prefix_;
    const std::string subscriber_;
    s3::BucketPointer bucket_;
    SourceChanges changes_{true, {}, {}};     // Taken from the journal, and not yet returned.
    std::map<uint32_t, uint64_t> positions_;  // By group: acknowledged in its journal, or else the version of its rows.
};

}  // namespace sandstore::search
