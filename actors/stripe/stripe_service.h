// StripeService: cuts bytes into the parts of a stripe, and computes a part that is lost from the others
// (messages/chunk.proto, docs/design/architecture.md). Runs on every node. The parts themselves are chunks like all
// others, in the ChunkServices.
//
// In    StartStripes                  from Bootstrap
//       ChunkGet -> ChunkGetReply     from clients, and from ChunkServices that lack a part. It names the stripe.
//       StripeWrite -> StatusReply    from the Coder on the leader. OK: all parts are on disk, and were read back.
//       ChunkGetReply, ChunkPutReply, RequestFailed    answers to its own requests
// Out   ChunkGet and ChunkPut to the ChunkServices of all nodes
// Disk  nothing
//
// Nothing is kept between requests. What fails leaves chunks behind that no file has, at most: the Repairers remove
// them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/actor.h"
#include "runtime/peer_table.h"

namespace sandstore {

class StripeService final : public Actor {
 public:
    static constexpr size_t kRequestsMax = 64;
    static constexpr uint64_t kBytesMax = 256 * 1024 * 1024;  // That are gathered for all requests.
    static constexpr uint64_t kPartTimeoutUs = 10'000'000;
    // Of a part that another one can stand in for, and a microsecond more for so many of its bytes: whoever asks does
    // not wait for long.
    static constexpr uint64_t kReplaceableTimeoutUs = 700'000;
    static constexpr uint64_t kReplaceableBytesPerUs = 4;

    void receive(Message message, Context& context) override;

 private:
    // The same range of enough other parts.
    struct Read {
        ReplyTo reply;
        pb::ChunkGet get;
        uint32_t part = 0;                                      // That is wanted.
        std::vector<std::pair<uint32_t, std::string>> untried;  // Parts and who has them, the best last.
        std::map<uint32_t, Payload> known;
        uint32_t under_way = 0;
        uint64_t part_bytes = 0;  // As the first answer says.
        std::string failures;
    };
    struct Write {
        ReplyTo reply;
        pb::StripeWrite request;
        std::vector<Payload> sources;
        std::vector<int> tried;  // Of each source: so many of its replicas.
        std::vector<Payload> parts;
        size_t outstanding = 0;  // Answers to the step at hand.
    };
    enum class Step { kRead, kSource, kPut, kVerify };
    struct Asked {
        Step step = Step::kRead;
        uint64_t number = 0;  // In reads_ or writes_.
        uint32_t index = 0;   // Of the part or source.
    };

    void on_chunk_get(const Message& message, Context& context);
    void on_stripe_write(const Message& message, Context& context);
    void on_answer(const Message& message, const pb::Status& status, Context& context);

    void read_more(uint64_t number, Context& context);
    void on_part(uint64_t number, uint32_t part, const Message& message, const pb::Status& status, Context& context);
    void end_read(uint64_t number, pb::Status status, Context& context);

    // --- stripe_service_write.cc
    void read_source(uint64_t number, uint32_t source, Context& context);
    void on_source(uint64_t number, uint32_t source, const Message& message, const pb::Status& status,
                   Context& context);
    void put_parts(uint64_t number, Context& context);
    void on_put(uint64_t number, uint32_t part, const pb::Status& status, Context& context);
    void on_read_back(uint64_t number, uint32_t part, const Message& message, const pb::Status& status,
                      Context& context);
    void end_write(uint64_t number, pb::Status status, Context& context);

    void ask(const std::string& node, Message message, uint64_t timeout_us, Asked asked, Context& context);
    static uint64_t bytes_of(const pb::ChunkGet& get) { return get.length() * get.stripe().data(); }
    bool is_full() const { return reads_.size() + writes_.size() >= kRequestsMax || bytes_ > bytes_max_; }

    uint64_t bytes_max_ = kBytesMax;
    PeerTable peers_;
    std::string node_id_;  // From the start on.
    uint64_t next_number_ = 1;
    std::map<uint64_t, Read> reads_;
    std::map<uint64_t, Write> writes_;
    std::map<RequestId, Asked> asked_;
    uint64_t bytes_ = 0;
};

}  // namespace sandstore
