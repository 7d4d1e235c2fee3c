// Samples the content of a backup, and looks up the samples of an earlier one. That tells how much was deleted or
// overwritten between the two, in a fixed amount of memory and without reading either backup again.
//
// A *collection* is what an operator would miss as a whole: the files, a bucket, a table, a search index, etcd's keys,
// or a kind of settings. Directories of the first two levels and a bucket's first-level prefixes are collections too.
// An *item* is a file, an object version, a row, a document or a record. Its hash covers its name and its content, so a
// deleted, an emptied and an overwritten item are all missing from the later backup.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "apps/backup/manifest.h"
#include "messages/backup.pb.h"

namespace sandstore {

using BackupSamples = google::protobuf::RepeatedPtrField<pb::BackupSample>;

// Keeps the entries with the highest weight / u, where u in (0, 1] follows from the hash. This is priority sampling
// (Duffield, Lund and Thorup), which is uniform if all weights are equal.
class PrioritySample {
 public:
    static constexpr size_t kEntriesMax = 256;
    struct Entry {
        uint64_t hash = 0;
        uint64_t weight = 0;
    };

    void add(uint64_t hash, uint64_t weight);  // Ignores a weight of 0, and an entry that it has.
    // Returns up to `count` entries, each with the weight that it represents. That is its own if none is left out.
    std::vector<Entry> best(size_t count) const;

 private:
    std::map<std::pair<double, uint64_t>, uint64_t> weights_;  // By priority and hash. It has one spare entry.
};

class ContentSampler {
 public:
    // `earlier` are the samples whose items has() is asked about.
    explicit ContentSampler(const BackupSamples& earlier = {});

    // `piece` is a serialized pb::RowsRead of the manifest's table entry `table`. A table's pieces come in a row.
    void add_rows(const std::string& table, std::string_view piece);
    void take_back(size_t pieces);  // The last pieces will be added again, or their table is dropped.
    // Entries come in the manifest's order. `chunks` have their checksums.
    void add_entry(const pb::BackupEntry& entry, const BackupChunks& chunks);
    void add_identities(const pb::BackupHeader& header);

    // Whether an item or data of the earlier samples has been added.
    bool has(uint64_t hash) const { return wanted_.at(hash); }
    // In the order of their names. Never empty, which tells these backups from those of earlier releases.
    BackupSamples samples() const;

 private:
    struct Collection {
        uint64_t items = 0;
        uint64_t bytes = 0;
        bool is_part = false;
        PrioritySample item_sample;
        PrioritySample data_sample;
    };
    struct Counted {
        Collection* collection = nullptr;
        uint64_t items = 0;
        uint64_t bytes = 0;
    };
    struct OpenDirectory {
        uint64_t inode = 0;
        std::string name;
    };

    void add_object_row(Collection& bucket, std::string_view name, std::string_view key, std::string_view value);
    void add_row(Collection& collection, uint64_t hash, uint64_t bytes);
    void add_item(Collection& collection, uint64_t hash);
    void add_data(Collection& collection, uint64_t hash, uint64_t bytes);
    Collection& open_part(size_t level, const std::string& name);

    std::unordered_map<uint64_t, bool> wanted_;
    std::map<std::string, Collection> collections_;
    std::map<std::string, Collection> parts_;
    std::string open_parts_[2];        // The names of the parts that receive items, by level.
    std::vector<Counted> pieces_;      // What each piece of the current table has added.
    std::vector<OpenDirectory> path_;  // From the root to the latest directory.
};

}  // namespace sandstore
