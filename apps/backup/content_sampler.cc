#include "apps/backup/content_sampler.h"

#include <algorithm>
#include <cmath>
#include <iterator>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/layout.h"
#include "actors/objects/bucket_name.h"
#include "actors/objects/feed_table.h"
#include "actors/objects/object_keys.h"
#include "actors/state/state_hasher.h"
#include "apps/backup/backup_tables.h"
#include "apps/common/search_tools.h"
#include "messages/objects.pb.h"
#include "messages/table.pb.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr const char* kFilesCollection = "the file system";
constexpr uint64_t kPartItemsMin = 100;                          // Smaller directories come and go in ordinary work,
constexpr uint64_t kPartBytesWorthSampling = uint64_t{1} << 30;  // unless they hold this much.
constexpr size_t kSampledPartsMax = 1000;
constexpr size_t kPartEntriesMax = 32;
// Of all whole collections together, which bounds the manifest's header. Each gets at least kSampleEntriesMin.
constexpr size_t kHeaderEntriesMax = 200'000;
constexpr size_t kSampleEntriesMin = 4;

// Stored samples depend on this function.
StateHasher item_hasher(std::string_view collection) {
    return StateHasher(StateHasher::Kind::kRow).add(collection);
}

std::string collection_of_table(const std::string& table) {
    if (table == kBucketsTable) return "the settings of buckets";
    if (table == kFeedTable) return "the rules for replication and notifications";
    if (table == keyspace::kTable) return "the etcd keyspace";
    return is_bucket_table(table) ? str_cat("bucket ", bucket_of_table(table)) : label_of_entry(table);
}

// A document's row begins with its version, as a varint, which changes even if the same source is indexed again.
std::string_view without_document_version(std::string_view value) {
    const auto last = std::ranges::find_if(value, [](unsigned char byte) { return byte < 0x80; });
    return last == value.end() ? value : value.substr(static_cast<size_t>(last - value.begin()) + 1);
}

}  // namespace

void PrioritySample::add(uint64_t hash, uint64_t weight) {
    const double priority = static_cast<double>(weight) / std::ldexp(static_cast<double>(hash) + 1, -64);
    if (weight == 0 || (weights_.size() > kEntriesMax && priority <= weights_.begin()->first.first)) return;
    weights_.emplace(std::pair(priority, hash), weight);
    if (weights_.size() > kEntriesMax + 1) weights_.erase(weights_.begin());
}

std::vector<PrioritySample::Entry> PrioritySample::best(size_t count) const {
    const auto end = std::next(weights_.rbegin(), static_cast<ptrdiff_t>(std::min(count, weights_.size())));
    constexpr double kWeightMax = 0x1p62;
    const auto threshold = static_cast<uint64_t>(end == weights_.rend() ? 0 : std::min(end->first.first, kWeightMax));
    std::vector<Entry> entries;
    for (auto one = weights_.rbegin(); one != end; ++one)
        entries.push_back({one->first.second, std::max(one->second, threshold)});
    return entries;
}

ContentSampler::ContentSampler(const BackupSamples& earlier) {
    collections_[kFilesCollection];
    for (const pb::BackupSample& sample : earlier) {
        for (const uint64_t hash : sample.item_hashes()) wanted_[hash] = false;
        for (const uint64_t hash : sample.data_hashes()) wanted_[hash] = false;
    }
}

void ContentSampler::add_item(Collection& collection, uint64_t hash) {
    if (const auto wanted = wanted_.find(hash); wanted != wanted_.end()) wanted->second = true;
    ++collection.items;
    collection.item_sample.add(hash, 1);
}

void ContentSampler::add_data(Collection& collection, uint64_t hash, uint64_t bytes) {
    if (const auto wanted = wanted_.find(hash); wanted != wanted_.end()) wanted->second = true;
    collection.bytes += bytes;
    collection.data_sample.add(hash, bytes);
}

void ContentSampler::add_row(Collection& collection, uint64_t hash, uint64_t bytes) {
    add_item(collection, hash);
    add_data(collection, hash, bytes);
}

// The items of a part come in a row, so the previous part of this level is complete.
ContentSampler::Collection& ContentSampler::open_part(size_t level, const std::string& name) {
    if (open_parts_[level] != name) {
        const auto previous = parts_.find(std::exchange(open_parts_[level], name));
        if (previous != parts_.end() && previous->second.items < kPartItemsMin &&
            previous->second.bytes < kPartBytesWorthSampling) {
            parts_.erase(previous);
        } else if (parts_.size() > kSampledPartsMax) {
            const auto items_unless_open = [this](const auto& part) {
                return std::ranges::count(open_parts_, part.first) != 0 ? UINT64_MAX : part.second.items;
            };
            parts_.erase(std::ranges::min_element(parts_, {}, items_unless_open));
        }
    }
    Collection& part = parts_[name];
    part.is_part = true;
    return part;
}

// A noncurrent version counts like the current one: an overwrite in a versioned bucket loses nothing.
void ContentSampler::add_object_row(Collection& bucket, std::string_view name, std::string_view key,
                                    std::string_view value) {
    pb::ObjectVersion object;
    if (kind_of(key) != RowKind::kCurrent && kind_of(key) != RowKind::kVersion) return;
    if (!object.ParseFromArray(value.data(), static_cast<int>(value.size())) || object.marker()) return;
    const std::string_view home = home_of(key);
    const uint64_t hash = item_hasher(name).add(home).add(object.etag()).add(object.size()).value();
    add_row(bucket, hash, object.size());
    if (const size_t slash = home.find('/'); slash != std::string_view::npos) {
        const std::string prefix = object_key_of(home.substr(0, slash + 1));
        add_row(open_part(0, str_cat("prefix ", prefix, " of ", name)), hash, object.size());
    }
}

void ContentSampler::add_rows(const std::string& table, std::string_view piece) {
    const std::string name = collection_of_table(table);
    Collection& collection = collections_[name];
    if (!pieces_.empty() && pieces_.back().collection != &collection) pieces_.clear();
    const Counted before{&collection, collection.items, collection.bytes};
    pb::RowsRead rows;
    if (!rows.ParseFromArray(piece.data(), static_cast<int>(piece.size()))) rows.Clear();
    for (const pb::TableRow& row : rows.rows()) {
        const std::string& key = row.key();
        std::string_view value = row.value();
        uint64_t bytes = value.size();
        if (is_bucket_table(table)) {
            add_object_row(collection, name, key, value);
            continue;
        }
        if (table == kFeedTable && !key.starts_with("define/") && !key.starts_with("notify/")) continue;  // Job state.
        if (table == keyspace::kTable) {
            // The history and the keys of leases are meant to expire.
            const keyspace::Entry entry = keyspace::decode_entry(value);
            if (!keyspace::is_kind(key, keyspace::RowKind::kKey) || entry.lease != 0) continue;
            bytes = entry.value_bytes;
        }
        if (table.starts_with(kIndexEntryPrefix)) {
            if (key.empty()) continue;  // The index's definition.
            value = without_document_version(value);
        }
        add_row(collection, item_hasher(name).add(key).add(value).value(), bytes);
    }
    pieces_.push_back({&collection, collection.items - before.items, collection.bytes - before.bytes});
}

// The samples keep these rows. They were in the cluster a moment ago, and most of them come again.
void ContentSampler::take_back(size_t pieces) {
    for (; pieces > 0 && !pieces_.empty(); --pieces, pieces_.pop_back()) {
        pieces_.back().collection->items -= pieces_.back().items;
        pieces_.back().collection->bytes -= pieces_.back().bytes;
    }
}

void ContentSampler::add_entry(const pb::BackupEntry& entry, const BackupChunks& chunks) {
    while (!path_.empty() && path_.back().inode != entry.parent()) path_.pop_back();
    if (entry.directory()) return path_.push_back({entry.inode(), entry.name()});
    // The content of objects counts for their buckets. Only such files come outside of their directory's turn.
    if (path_.empty() || (path_.size() > 1 && path_[1].name == kBlobsDirectory.substr(1))) return;
    std::vector<Collection*> owners = {&collections_[kFilesCollection]};
    std::string name = "directory ";
    for (size_t level = 0; level < std::size(open_parts_) && level + 1 < path_.size(); ++level) {
        str_append(&name, "/", path_[level + 1].name);
        owners.push_back(&open_part(level, name));
    }
    // The directory's inode takes the place of its path, so that renaming a directory loses nothing. Checksums take the
    // place of chunk IDs, so that neither does writing the same data again.
    const StateHasher place = item_hasher(kFilesCollection).add(entry.parent()).add(entry.name());
    StateHasher file = StateHasher(place).add(entry.target());
    for (const pb::BackupExtent& extent : entry.extents()) {
        const uint64_t hash = StateHasher(place)
                                  .add(extent.offset())
                                  .add(extent.length())
                                  .add(extent.chunk_offset())
                                  .add(chunks[extent.chunk()].crc32c())
                                  .value();
        file.add(hash);
        for (Collection* owner : owners) add_data(*owner, hash, extent.length());
    }
    for (Collection* owner : owners) add_item(*owner, file.value());
}

void ContentSampler::add_identities(const pb::BackupHeader& header) {
    constexpr const char* kName = "the users, keys and policies";
    for (const pb::IdentityRecord& record : header.identities()) {
        const uint64_t hash = item_hasher(kName).add(record.path()).add(record.json()).value();
        add_row(collections_[kName], hash, record.json().size());
    }
}

BackupSamples ContentSampler::samples() const {
    const size_t entries =
        std::clamp(kHeaderEntriesMax / 2 / collections_.size(), kSampleEntriesMin, PrioritySample::kEntriesMax);
    BackupSamples samples;
    const auto add = [&samples](const std::string& name, const Collection& collection, size_t count) {
        pb::BackupSample& sample = *samples.Add();
        sample.set_name(name);
        sample.set_items(collection.items);
        sample.set_bytes(collection.bytes);
        sample.set_is_part(collection.is_part);
        for (const PrioritySample::Entry& entry : collection.item_sample.best(count))
            sample.add_item_hashes(entry.hash);
        for (const PrioritySample::Entry& entry : collection.data_sample.best(count)) {
            sample.add_data_hashes(entry.hash);
            sample.add_data_bytes(entry.weight);
        }
    };
    for (const auto& [name, collection] : collections_) add(name, collection, entries);
    for (const auto& [name, part] : parts_) {
        if (part.items >= kPartItemsMin || part.bytes >= kPartBytesWorthSampling) add(name, part, kPartEntriesMax);
    }
    std::sort(samples.begin(), samples.end(),
              [](const pb::BackupSample& one, const pb::BackupSample& other) { return one.name() < other.name(); });
    return samples;
}

}  // namespace sandstore
