#include "apps/salvage/log_replay.h"

#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

pb::StatusCode apply_record(const Record& record, ReplicatedState* state) {
    pb::MutationResult result;
    if (record.type == RecordType::kCommand) {
        result.ParseFromString(state->apply(record.index, record.data.to_string(), record.term));
    } else {
        state->skip(record.index);
    }
    while (state->is_unfinished()) state->go_on();
    return result.status().code();
}

// The first file that a mutation names. Empty: it names none.
std::string file_named_in(const google::protobuf::Message& message) {
    if (message.GetDescriptor() == pb::At::descriptor()) {
        const auto& at = static_cast<const pb::At&>(message);
        return at.inode() <= kRootInode ? at.path()
                                        : str_cat("inode ", at.inode(), at.path().empty() ? "" : "/", at.path());
    }
    std::vector<const google::protobuf::FieldDescriptor*> fields;
    message.GetReflection()->ListFields(message, &fields);
    for (const auto* field : fields) {
        if (field->message_type() == nullptr || field->is_repeated()) continue;
        if (std::string name = file_named_in(message.GetReflection()->GetMessage(message, field)); !name.empty())
            return name;
    }
    return "";
}

}  // namespace

bool LogReplay::apply_exactly(const Record& record, FileState* damaged) {
    FileState next = *damaged;
    next.avoid_damage();
    if (!prefetch_by([&] { apply_record(record, &next); })) return false;
    *damaged = std::move(next);
    return true;
}

size_t LogReplay::count_exact(std::span<const Record> records, const ReplicatedState& damaged, DamagedPages& pages) {
    const std::unique_ptr<ReplicatedState> state = damaged.copy();
    state->avoid_damage();
    size_t count = 0;
    for (; count < records.size() && prefetch_by([&] { apply_record(records[count], state.get()); }); ++count)
        pages.trim();
    return count;
}

void LogReplay::apply_after_salvage(const Record& record, FileState* salvaged) {
    SANDSTORE_CHECK(record.index == salvaged->applied_index() + 1, "entry ", record.index, " does not follow ",
                    salvaged->applied_index());
    pb::Command command;
    if (record.type == RecordType::kCommand) command.ParseFromString(record.data.to_string());
    const pb::Mutation& mutation = command.mutation();
    const std::string file =
        mutation.has_change_file_object() ? "an object in a directory bucket" : file_named_in(mutation);
    if (!file.empty() && broken_sessions_.contains(mutation.session_id())) {
        salvaged->skip(record.index);
    } else {
        const pb::StatusCode code = apply_record(record, salvaged);
        const bool is_missing = code == pb::STATUS_ENOENT && !mutation.has_remove_file();
        if (file.empty() || !(is_missing || code == pb::STATUS_ESTALE || code == pb::STATUS_SESSION_EXPIRED ||
                              code == pb::STATUS_ENOLCK))
            return;
        broken_sessions_.insert(mutation.session_id());
    }
    on_loss_(file, str_cat("a change of ", format_time(command.time_us()), " is lost"));
}

}  // namespace sandstore
