#include "tests/sim/sim_state_port.h"

#include <cerrno>

#include "runtime/message_of.h"

namespace sandstore {
namespace {

constexpr size_t kSimOpenDatabases = 3;

}  // namespace

SimStatePort::SimStatePort(SimRuntime& runtime, Dispatcher& dispatcher, SimDisk& disk, uint64_t reserve_bytes)
    : disk_(disk),
      store_(std::bind_front(&SimStatePort::execute, this), kSimOpenDatabases, reserve_bytes),
      reads_(runtime, dispatcher, disk, {pb::PORT_STATE, 0}, false),
      writes_(runtime, dispatcher, disk, {pb::PORT_STATE, 1}, true) {
    reads_.serve = writes_.serve = [this](const Message& job) { return store_.run(job); };
    dispatcher.add_port({pb::PORT_STATE, 0}, &reads_);
    dispatcher.add_port({pb::PORT_STATE, 1}, &writes_);
}

// A process that has died writes nothing, whatever its databases do when they close.
SimStatePort::~SimStatePort() {
    is_peeking_ = true;
}

pb::DiskReply SimStatePort::execute(const pb::DiskRequest& request, const Payload& in, Payload* out) {
    if (!is_peeking_) return disk_.execute(request, in, out);
    pb::DiskReply reply;
    const pb::DiskOperation::Read& read = request.operations(0).read();
    if (!disk_.exists(read.file())) reply.set_error(EBUSY);
    *out = Payload(disk_.contents(read.file())).slice(read.offset(), read.length());
    return reply;
}

std::string SimStatePort::peek(uint32_t group, uint64_t database, uint64_t page) {
    std::string& known = peeked_[{database, page}];
    if (!known.empty()) return known;
    pb::PageJob job = page_job(pb::PageJob::READ, group, database);
    job.add_pages(page);
    is_peeking_ = true;
    const std::string payload = store_.run(message_of(job)).payload.to_string();
    is_peeking_ = false;
    std::string_view pages = payload;
    return known = take_frame(&pages);
}

}  // namespace sandstore
