#include "tests/sim/rot.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "actors/chunk/record_place.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

namespace {

constexpr uint64_t kAskUs = 5'000'000;
constexpr uint64_t kToldUs = 1'100'000;  // After it nobody counts a pass that had ended before.
constexpr uint64_t kPassUs = 500'000;    // Between two looks at how far the scrub is.
constexpr int kLooksMax = 60;
constexpr uint64_t kPasses = 2;  // The one under way may be beyond the place already.

struct Place {
    std::string file;
    uint64_t data_at = 0;
    uint64_t length = 0;
    bool operator==(const Place&) const = default;
};

// The newest record of the chunk on this disk.
std::optional<Place> place_of(const SimDisk& disk, ChunkKey key) {
    std::optional<Place> found;
    for (const std::string& file : disk.files()) {
        const std::string_view name = std::string_view(file).substr(file.rfind('/') + 1);
        const std::optional<VolumeFileName> volume = parse_volume_file_name(name);
        if (!volume || volume->is_index) continue;
        const std::string bytes = disk.contents(file);
        const VolumeHeader first = decode_volume_header(bytes, volume->number).header;
        for (uint64_t at = kVolumeHeaderBytes; at < bytes.size(); at += kRecordAlignment) {
            const auto header = decode_record_header(std::string_view(bytes).substr(at), first.salt, at);
            if (!header || header->key != key) continue;
            const RecordPlace place = RecordPlace::in(first, at, key, header->length);
            found = {file, place.offset_of(place.head_bytes), header->length};
        }
    }
    return found;
}

Message ask_chunks(SimCluster& cluster, const std::string& node, Message question) {
    std::optional<Message> answer;
    cluster.runtime().node(node)->ask(pb::ACTOR_CHUNKS, std::move(question), kAskUs,
                                      [&answer](Message reply) { answer = std::move(reply); });
    SANDSTORE_CHECK(cluster.runtime().run_until([&answer] { return answer.has_value(); }, 2 * kAskUs), "no answer");
    return std::move(*answer);
}

std::vector<ChunkKey> intact_chunks(SimCluster& cluster, const std::string& node) {
    std::vector<ChunkKey> keys;
    const Message answer = ask_chunks(cluster, node, message_of(pb::ChunkList()));
    for (const pb::ChunkStatus& chunk : answer->chunk_list_reply().chunks()) {
        if (!chunk.damaged()) keys.push_back(key_of(chunk.id()));
    }
    return keys;
}

uint64_t passes_of(SimCluster& cluster, const std::string& node) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    std::optional<Message> answer;
    cluster.runtime().node(node)->ask(pb::ACTOR_STATUS, message_of(std::move(request)), kAskUs,
                                      [&answer](Message reply) { answer = std::move(reply); });
    SANDSTORE_CHECK(cluster.runtime().run_until([&answer] { return answer.has_value(); }, 2 * kAskUs), "no answer");
    const pb::ClusterStatus& status = (*answer)->cluster_status();
    return status.nodes_size() == 0 ? 0 : status.nodes(0).chunks().scrub().passes();
}

}  // namespace

void find_rot(SimCluster& cluster, uint64_t seed) {
    RandomStream dice(seed, 0x726f74);
    std::vector<std::string> nodes;
    for (const std::string& id : cluster.homes()) {
        if (cluster.core_of(id) != nullptr) nodes.push_back(id);
    }
    if (nodes.empty()) return;
    const std::string node = nodes[dice.below(nodes.size())];
    const std::vector<ChunkKey> chunks = intact_chunks(cluster, node);
    if (chunks.empty()) return;
    const ChunkKey key = chunks[dice.below(chunks.size())];
    std::vector<SimDisk*> disks = {&cluster.disk(node)};
    for (const auto& other : cluster.chunk_disks(node)) disks.push_back(other.get());
    const auto holder = std::ranges::find_if(disks, [&](SimDisk* disk) { return place_of(*disk, key).has_value(); });
    if (holder == disks.end()) return;  // It has just been removed.
    SimDisk* disk = *holder;
    const std::optional<Place> place = place_of(*disk, key);
    disk->flip_bit(place->file, place->data_at + dice.below(place->length), static_cast<int>(dice.below(8)));
    cluster.runtime().run_for(kToldUs);
    const uint64_t before = passes_of(cluster, node);
    for (int looks = 0; passes_of(cluster, node) < before + kPasses; looks++) {
        if (looks == kLooksMax) throw InvariantBroken(str_cat("invariant scrubs_end: that of ", node));
        cluster.runtime().run_for(kPassUs);
        // Called damaged, or gone with its file: there may be nothing left to scrub.
        if (std::ranges::count(intact_chunks(cluster, node), key) == 0) return;
    }
    // Found between two looks, and fetched anew since.
    const bool is_repaired = std::ranges::any_of(disks, [&](SimDisk* each) {
        const std::optional<Place> now = place_of(*each, key);
        return each == disk ? now != place : now.has_value();
    });
    if (is_repaired) return;
    pb::ChunkGet get;
    *get.mutable_id() = id_of(key);
    get.set_length(place->length);
    const Message answer = ask_chunks(cluster, node, message_of(std::move(get)));
    if (answer->chunk_get_reply().status().code() != pb::STATUS_CORRUPTED) return;
    throw InvariantBroken(str_cat("invariant scrubs_find_damage: ", node, " misses it in chunk ", to_string(key)));
}

}  // namespace sandstore
