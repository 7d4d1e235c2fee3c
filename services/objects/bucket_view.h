// Buckets as directories under /.buckets, for `sandstore fs` and the mount. It answers what they would ask the
// client's actor, by reading rows and blobs as a gateway does. What it leaves out stands in docs/reference/s3-api.md.
//
// The inode of a file is one version: once that is replaced it gives ESTALE, and never bytes of two.
#pragma once

#include "actors/objects/view_places.h"
#include "services/objects/object_store.h"

namespace sandstore::s3 {

class BucketView final : public Port {
 public:
    using MakeWorld = std::function<World(const std::map<std::string, std::string>& nodes)>;
    struct Name {
        std::string bucket;     // Empty: /.buckets itself.
        std::string key;        // Of a directory: the prefix, with its slash.
        uint64_t sequence = 0;  // 0: a directory.
        bool operator==(const Name&) const = default;
    };

    // All in it belongs to `uid`, and nobody else may look.
    BucketView(const MakeWorld& world, uint32_t uid) : uid_(uid), store_(world(nodes_), {.cache_bytes = 0}) {}

    void handle(Message request) override { errands_.add(serve(std::move(request))); }
    // What the inodes mean, so that a mount's next process can add it.
    std::map<uint64_t, Name> names() const;
    void add_name(uint64_t inode, const Name& name);

 private:
    struct Found {
        Name name;
        BucketPointer bucket;
        pb::ObjectVersion object;
    };

    Task<> serve(Message request);
    Task<Message> answer(const Message& request);
    Task<> learn_nodes();
    Task<Found> resolve(ViewPlace place, pb::ReadObjects::Get wanted);
    Task<std::optional<Found>> child(Found directory, std::string name, pb::ReadObjects::Get wanted);
    Task<> list_buckets(const pb::ListDirectory& wanted, pb::QueryResult* result);
    Task<> list_objects(const Found& directory, const pb::ListDirectory& wanted, pb::QueryResult* result);
    Task<Message> read(const Found& file, const pb::ClientRead& wanted);
    void add_entry(std::string_view name, const Found& found, pb::QueryResult* result);
    pb::Attributes attributes_of(const Found& found);
    const Name* name_of(uint64_t inode) const;
    uint64_t inode_of(const Name& name);

    const uint32_t uid_;
    std::map<std::string, std::string> nodes_;
    uint64_t nodes_until_us_ = 0;
    ObjectStore store_;
    std::map<std::pair<uint64_t, std::string>, std::string> next_rows_;  // By directory and last name of a page.
    std::map<uint64_t, Name> directories_;  // By inode. All of them: a program may stand in any.
    std::map<uint64_t, Name> names_;        // Of files that were used lately,
    std::map<uint64_t, Name> earlier_;      // and before that. Others give ESTALE, and the kernel looks them up again.
    Errands errands_;
};

}  // namespace sandstore::s3
