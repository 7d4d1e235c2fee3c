// A disk with any bytes in a volume and its index (actors/chunk/volume_loader.h): what is found there is served or
// called damaged, the same at each start, and more can be stored.
#include <map>

#include "actors/chunk/volume_format.h"
#include "tests/fuzz/chunk_node.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/parts.h"
#include "tests/fuzz/seals.h"

namespace sandstore {
namespace {

constexpr size_t kVolumeHeaderPartBytes = 64;  // The rest of a volume's header is zeros, and left out of an input.
constexpr size_t kVersionAt = 8;

std::string volume_of(std::string_view bytes) {
    std::string volume(bytes.substr(0, kVolumeHeaderPartBytes));
    volume.resize(kVolumeHeaderBytes, '\0');
    if (bytes.size() > kVolumeHeaderPartBytes) volume += bytes.substr(kVolumeHeaderPartBytes);
    return volume;
}

// All that the node says to have: empty where it is damaged.
std::map<ChunkKey, std::string> chunks_of(ChunkNode& node) {
    const std::optional<Message> answer = node.ask(message_of(pb::ChunkList()), pb::ACTOR_REPAIRER);
    SANDSTORE_CHECK(answer, "a question without an answer");
    std::map<ChunkKey, std::string> chunks;
    for (const pb::ChunkStatus& chunk : (*answer)->chunk_list_reply().chunks()) {
        const ChunkKey key = key_of(chunk.id());
        chunks[key] = node.chunk(key).value_or("");
    }
    return chunks;
}

void try_disk(const std::string& volume, const std::string& index) {
    constexpr ChunkKey kNew{UINT64_MAX, 1};
    ChunkNode node;
    node.disk().has_key = volume[kVersionAt] == kEncryptedVolumeVersion || index.size() % 4 == 1;
    node.disk().put_file(volume_file(1), volume);
    if (!index.empty()) node.disk().put_file(volume_index_file(1), index);
    node.start();
    if (!node.stopped().empty()) return;  // Of a newer version.
    std::map<ChunkKey, std::string> chunks = chunks_of(node);
    if (!chunks.contains(kNew)) node.store(kNew, chunks[kNew] = "stored anew");
    node.start();
    SANDSTORE_CHECK(node.stopped().empty(), "it does not start again: ", node.stopped());
    const std::map<ChunkKey, std::string> again = chunks_of(node);
    for (const auto& [key, data] : chunks) {
        const auto found = again.find(key);
        SANDSTORE_CHECK(data.empty() || (found != again.end() && found->second == data),
                        "gone, or another one: ", to_string(key));
    }
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    std::string_view rest = text_of(data, size);
    const std::string volume = volume_of(take_part(&rest));
    try_disk(volume, std::string(rest));
    try_disk(seal_volume(volume), seal_volume_index(rest));
    return 0;
}
