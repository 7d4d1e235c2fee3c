// A ClientWrite, and the servers' replies that let it proceed.
#pragma once

#include "tests/unit/client/client_kit.h"

namespace sandstore {

inline Message write_message(std::string bytes, uint64_t offset = 0, bool append = false, bool truncate = false) {
    pb::ClientWrite write;
    *write.mutable_at() = at("/f");
    write.set_offset(offset);
    write.set_append(append);
    write.set_truncate(truncate);
    return message_of(write, Payload(std::move(bytes)));
}

// Answers an AllocateChunks with places numbered from `number` on, on servers b, c and d.
inline void give_places(StepKit& kit, uint64_t number,
                        const std::vector<std::string>& addresses = {"b:1", "c:1", "d:1"}) {
    const Message asked = kit.take(pb::Envelope::kAllocateChunks);
    pb::AllocateChunksReply reply;
    for (uint32_t i = 0; i < asked->allocate_chunks().count(); ++i) *reply.add_places() = place(number + i, addresses);
    kit.answer(asked, message_of(reply));
}

inline Message stored(const std::vector<std::string>& nodes) {
    pb::ChunkPutReply reply;
    for (const std::string& node : nodes) reply.add_stored_on(node);
    return message_of(reply);
}

inline Message put_failed(pb::StatusCode code) {
    pb::ChunkPutReply reply;
    reply.mutable_status()->set_code(code);
    return message_of(reply);
}

inline void store_all(StepKit& kit) {
    while (auto put = kit.try_take(pb::Envelope::kChunkPut)) kit.answer(*put, stored({"node-b", "node-c"}));
}

}  // namespace sandstore
