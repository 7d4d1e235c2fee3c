#include "tests/sim/clock_conduct.h"

#include "actors/log/record.h"
#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kClockRoundingUs = 1'000;

// The Mover, the Coder, the Balancer and the GroupHost propose with a value that the clock had earlier.
bool has_current_clock(const pb::Command& command) {
    const pb::Mutation& mutation = command.mutation();
    return command.clock_us() > 1 && !mutation.has_move_chunks() && !mutation.has_code_range() &&
           !mutation.has_start_job() && !mutation.has_end_job();
}

}  // namespace

// A machine's clock runs at most a tenth too fast.
uint64_t ClockConduct::Bound::limit_us(uint64_t now_us) const {
    return clock_us + (now_us - at_us) * 11 / 10 + kClockRoundingUs;
}

void ClockConduct::on_deliver(const std::string& id, const Message& message, uint64_t now_us, uint64_t wall_us) {
    if (message->to_actor() == pb::ACTOR_FILES) real_us_.try_emplace(wall_us, now_us);
    if (!message->has_apply()) return;
    Log& log = logs_[message->to_instance()];
    RecordReader reader(message.payload);
    Record record;
    while (reader.next(&record)) {
        if (record.term < log.term || (record.term == log.term && record.index <= log.index)) continue;
        if (record.index <= log.index) log.bound.reset();  // A forced recovery has dropped entries.
        log.term = record.term;
        log.index = record.index;
        pb::Command command;
        if (record.type == RecordType::kCommand && command.ParseFromString(record.data.to_string())) {
            check(id, message->to_instance(), command, now_us);
        }
    }
}

void ClockConduct::check(const std::string& id, uint32_t group, const pb::Command& command, uint64_t now_us) {
    std::optional<Bound>& bound = logs_[group].bound;
    if (bound && command.clock_us() > bound->limit_us(now_us)) {
        throw InvariantBroken(str_cat("invariant cluster_clock_keeps_real_time: ", id, " applies entry ",
                                      logs_[group].index, " of group ", group, ", which is ",
                                      command.clock_us() - bound->clock_us, " us after a command that was made ",
                                      now_us - bound->at_us, " us ago"));
    }
    const auto made = real_us_.find(command.time_us());
    if (has_current_clock(command) && made != real_us_.end()) {
        const Bound own{command.clock_us(), made->second};
        if (!bound || own.limit_us(now_us) < bound->limit_us(now_us)) bound = own;
    }
    if (command.mutation().has_divide_rows()) {
        Log& child = logs_[command.mutation().divide_rows().into()];
        if (child.index == 0 && !command.mutation().divide_rows().done()) child.bound = bound;
    }
}

}  // namespace sandstore
