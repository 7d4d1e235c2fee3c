// The bytes of a gRPC stream: its messages must not depend on where frames cut them, and each is refused or becomes a
// transaction that a log entry can hold.
#include "actors/keyspace/request_check.h"
#include "actors/state/known.h"
#include "net/grpc/framing.h"
#include "runtime/check.h"
#include "services/etcd/error.h"
#include "services/etcd/protobuf_codec.h"
#include "tests/fuzz/input.h"

namespace sandstore {
namespace {

// Returns the messages with their prefixes.
std::string read_grpc_messages(std::string_view bytes, size_t frame_bytes) {
    constexpr size_t kMessageBytesMax = 4096;
    grpc::MessageReader reader;
    std::string all;
    for (size_t at = 0; at < bytes.size(); at += frame_bytes) {
        reader.append(bytes.substr(at, frame_bytes));
        for (std::string message; reader.next(kMessageBytesMax, &message) == grpc::MessageReader::Result::kMessage;) {
            all += grpc::message_prefix(static_cast<uint32_t>(message.size())) + message;
            pb::Mutation mutation;
            try {
                etcd::parse_protobuf(message, mutation.mutable_change_keyspace()->mutable_txn());
            } catch (const etcd::Error&) {
                continue;
            }
            keyspace::check_request(mutation.change_keyspace().txn());
            SANDSTORE_CHECK(check_known(mutation).ok(), "an unknown field was kept");
        }
    }
    SANDSTORE_CHECK(bytes.starts_with(all) && all.size() + reader.buffered_bytes() == bytes.size(), "bytes were lost");
    return all;
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    const std::string_view bytes = text_of(data, size);
    grpc::parse_timeout_us(bytes);
    SANDSTORE_CHECK(read_grpc_messages(bytes, size) == read_grpc_messages(bytes, 1 + size % 7), "the cuts matter");
    return 0;
}
