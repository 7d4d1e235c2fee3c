#include "client/paced_transfer.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "client/calls.h"
#include "runtime/message_of.h"

namespace sandstore {
namespace {

bool timed_out_on_rate_limit(const ClientStatus& status) {
    return status.code == pb::STATUS_DEADLINE_EXCEEDED && status.has_reason(pb::Status::RATE_LIMITED);
}

}  // namespace

bool PacedTransfer::can_help(const ClientStatus& status, uint64_t bytes) {
    return bytes > kStepBytesMin && timed_out_on_rate_limit(status);
}

Message PacedTransfer::step(const std::function<Message(uint64_t)>& make) {
    for (int timeouts = 1;; ++timeouts) {
        const auto reply = std::make_shared<std::optional<Message>>();
        client_.submit(make(step_bytes_), [reply](Message given) { *reply = std::move(given); });
        if (!lease_.run_until([&reply] { return reply->has_value(); }))
            return request_failed(pb::STATUS_INTERNAL, "internal client error: the request was not completed");
        Message given = std::move(*reply).value();
        if (timeouts == kTimeoutsInARowMax || !timed_out_on_rate_limit(ClientStatus(status_of_reply(given))))
            return given;
        step_bytes_ = std::max(kStepBytesMin, step_bytes_ / 4);
    }
}

ClientStatus PacedTransfer::write(const FilePiece& piece, pb::Acknowledge acknowledge,
                                  const std::function<void(uint64_t)>& on_step) {
    uint64_t done = 0;
    for (const pb::FileRange& range : piece.ranges) {
        ClientStatus status =
            write_range(range.offset(), piece.bytes.slice(done, range.length()), acknowledge, on_step);
        if (!status.ok()) return status;
        done += range.length();
    }
    return {};
}

// A step that timed out may have been stored. Storing the same bytes at the same offset again does no harm.
ClientStatus PacedTransfer::write_range(uint64_t offset, Payload bytes, pb::Acknowledge acknowledge,
                                        const std::function<void(uint64_t)>& on_step) {
    for (uint64_t done = 0; done < bytes.size();) {
        uint64_t length = 0;
        const Message reply = step([&](uint64_t step_bytes) {
            pb::ClientWrite request;
            request.mutable_at()->set_inode(lease_.inode());
            request.set_offset(offset + done);
            request.set_acknowledge(acknowledge);
            length = std::min<uint64_t>(step_bytes, bytes.size() - done);
            return message_of(std::move(request), bytes.slice(done, length));
        });
        if (ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
        done += length;
        on_step(length);
    }
    return {};
}

Message PacedTransfer::read_step(pb::ClientRead read) {
    return step([&read](uint64_t step_bytes) {
        read.set_length(std::min(read.length(), step_bytes));
        return message_of(pb::ClientRead(read));
    });
}

}  // namespace sandstore
