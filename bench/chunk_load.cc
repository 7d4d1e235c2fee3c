// Fills a cluster with tiny chunks as fast as it takes them, for bench/background:
//
//     chunk_load LEADER_HOST:PORT CHUNKS
//
// The client library writes one chunk per commit at this size. This program speaks the same protocol, but commits a
// file of 1,024 chunks at a time. It does not follow a change of leader; it fails instead.
#include <algorithm>
#include <charconv>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/chunk/chunk_file.h"
#include "client/client.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/logging.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kChunksPerFile = 1024;
constexpr uint64_t kChunksPerAllocation = 64;
constexpr size_t kPutsInFlightMax = 192;
constexpr uint64_t kChunkBytes = 64;
constexpr uint64_t kTimeoutUs = 60'000'000;

ClientOptions options_for(const std::string& server) {
    ClientOptions options;
    options.servers.push_back(server);
    return options;
}

class ChunkLoad {
 public:
    explicit ChunkLoad(const std::string& leader) : leader_(leader), client_(options_for(leader)) {
        runtime_.own_port(LocalAddress{pb::PORT_TRANSPORT},
                          std::make_unique<Transport>(runtime_.base(), runtime_.dispatcher(),
                                                      TransportOptions::of_client(pb::Hello::CLIENT)));
    }

    // Returns the first error, or an empty string.
    std::string run(uint64_t chunks) {
        for (uint64_t done = 0; done < chunks && error_.empty(); done += kChunksPerFile) {
            places_.clear();
            allocate(std::min(kChunksPerFile, chunks - done));
            if (error_.empty()) store();
            if (error_.empty()) commit();
        }
        return error_;
    }

 private:
    void check(std::string_view doing, const Message& reply, const pb::Status& status) {
        const pb::Status& outcome = reply->has_request_failed() ? reply->request_failed().status() : status;
        if (outcome.code() == pb::STATUS_OK || !error_.empty()) return;
        error_ = str_cat(doing, ": ", pb::StatusCode_Name(outcome.code()), " ", outcome.message());
    }

    // Every request has a deadline, so this ends.
    void wait_for(size_t in_flight) {
        runtime_.run_until([&] { return in_flight_ <= in_flight; }, 2 * kTimeoutUs);
    }

    void allocate(uint64_t chunks) {
        for (uint64_t asked = 0; asked < chunks; asked += kChunksPerAllocation) {
            pb::AllocateChunks request;
            request.set_count(static_cast<uint32_t>(std::min(kChunksPerAllocation, chunks - asked)));
            request.set_chunk_bytes(kChunkBytes);
            request.set_acknowledge(pb::ACKNOWLEDGE_ALL);
            ++in_flight_;
            runtime_.dispatcher().ask(Address("@" + leader_, pb::ACTOR_FILES), message_of(std::move(request)),
                                      kTimeoutUs, [this](const Message& reply) {
                                          --in_flight_;
                                          const pb::AllocateChunksReply& given = reply->allocate_chunks_reply();
                                          check("allocate", reply, given.status());
                                          places_.insert(places_.end(), given.places().begin(), given.places().end());
                                      });
        }
        wait_for(0);
    }

    void store() {
        for (const pb::ChunkPlace& place : places_) {
            if (in_flight_ >= kPutsInFlightMax) wait_for(kPutsInFlightMax / 2);
            pb::ChunkPut put;
            *put.mutable_place() = place;
            put.mutable_checksums()->add_block_crc32c(checksum_);
            put.set_forward(true);
            ++in_flight_;
            runtime_.dispatcher().ask(Address("@" + place.addresses(0), pb::ACTOR_CHUNKS),
                                      message_of(std::move(put), content_), kTimeoutUs, [this](const Message& reply) {
                                          --in_flight_;
                                          check("store", reply, reply->chunk_put_reply().status());
                                      });
        }
        wait_for(0);
    }

    void commit() {
        pb::Mutation mutation;
        pb::CommitExtents& commit = *mutation.mutable_commit_extents();
        const pb::ChunkId& first = places_.front().id();
        commit.mutable_at()->set_path(str_cat("/chunks-", first.term(), "-", first.number()));
        commit.set_create(true);
        uint64_t offset = 0;
        for (const pb::ChunkPlace& place : places_) {
            pb::Extent& extent = *commit.add_extents();
            extent.set_offset(offset);
            extent.set_length(kChunkBytes);
            extent.set_chunk_length(kChunkBytes);
            *extent.mutable_chunk() = place;
            offset += kChunkBytes;
        }
        ++in_flight_;
        client_.submit(message_of(std::move(mutation)), [this](const Message& reply) {
            --in_flight_;
            check("commit", reply, reply->mutation_result().status());
        });
        client_.run_until([this] { return in_flight_ == 0; }, 2 * kTimeoutUs);
    }

    const std::string leader_;
    const Payload content_{std::string(kChunkBytes, 'x')};
    const uint32_t checksum_ = block_checksums(content_).front();
    std::vector<pb::ChunkPlace> places_;  // Of the current file.
    size_t in_flight_ = 0;
    std::string error_;
    Client client_;
    Logger logger_;
    MetricsRegistry metrics_;
    EventRuntime runtime_{{.node_id = "client", .may_be_stopped = true}, logger_, metrics_};
};

}  // namespace
}  // namespace sandstore

int main(int count, char** arguments) {
    uint64_t chunks = 0;
    const std::string_view number = count == 3 ? arguments[2] : "";
    const auto [end, failure] = std::from_chars(number.data(), number.data() + number.size(), chunks);
    if (failure != std::errc() || end != number.data() + number.size()) {
        std::cerr << "usage: chunk_load LEADER_HOST:PORT CHUNKS\n";
        return 2;
    }
    const std::string error = sandstore::ChunkLoad(arguments[1]).run(chunks);
    if (error.empty()) return 0;
    std::cerr << "chunk_load: cannot " << error << "\n";
    return 1;
}
