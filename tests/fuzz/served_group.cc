#include "tests/fuzz/served_group.h"

#include <utility>

#include "actors/frontend/file_service.h"
#include "actors/log/record.h"
#include "actors/raft/feature_level.h"
#include "actors/state/state_machine.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "runtime/check.h"
#include "runtime/message_of.h"

namespace sandstore {

namespace {

constexpr const char* kNodes[] = {"node-1", "node-2", "node-3"};
const Address kClient("~1", pb::ACTOR_CLIENT);

void start_files(StepKit& files, pb::GroupKind kind) {
    pb::ClusterView view;
    pb::ConfigurationChanged changed;
    for (const char* id : kNodes) {
        pb::Member* member = view.add_members();
        member->set_id(id);
        member->set_address(std::string(id) + ":8080");
        changed.mutable_configuration()->add_voters(id);
    }
    files.deliver(message_of(std::move(view)));
    pb::StartFiles start;
    start.set_node_id(kNodes[0]);
    start.set_copies(3);
    start.set_chunk_bytes_max(8 << 20);
    start.set_requests_max(1000);
    start.set_inline_bytes_max(4096);
    start.set_kind(kind);
    files.deliver(message_of(std::move(start)), pb::ACTOR_BOOTSTRAP);
    for (const char* id : kNodes) {
        pb::PeerUp up;
        up.set_node_id(id);
        files.deliver(message_of(std::move(up)), pb::PORT_TRANSPORT);
    }
    changed.mutable_configuration()->set_feature_level(kFeatureLevel);
    changed.set_index(2);
    changed.set_committed(true);
    files.deliver(message_of(std::move(changed)), pb::ACTOR_RAFT);
    pb::RoleChanged role;
    role.set_role(pb::RoleChanged::LEADER);
    role.set_term(1);
    role.set_leader_id(kNodes[0]);
    files.deliver(message_of(std::move(role)), pb::ACTOR_RAFT);
}

}  // namespace

pb::StartStateMachine ServedGroup::settings() {
    pb::StartStateMachine settings;
    settings.set_session_timeout_us(60'000'000);
    settings.set_sessions_max(4);
    settings.set_chunk_commit_window_us(3'600'000'000);
    return settings;
}

ServedGroup::ServedGroup(pb::GroupKind kind, std::unique_ptr<SessionedState> state)
    : state_(*state),
      machine_(std::make_unique<StateMachine>(std::move(state)), {pb::ACTOR_STATE_MACHINE}),
      files_(std::make_unique<FileService>(), {pb::ACTOR_FILES}) {
    machine_.deliver(message_of(settings()), pb::ACTOR_BOOTSTRAP);
    start_files(files_, kind);
    pb::Mutation open;
    open.mutable_open_session();
    ask(message_of(std::move(open)));
    SANDSTORE_CHECK(state_.sessions().size() == 1, "sessions=", state_.sessions().size());
}

void ServedGroup::ask(Message request) {
    const uint64_t id = files_.request(std::move(request), kClient);
    while (step()) {
    }
    SANDSTORE_CHECK(!files_.stopped() && !machine_.stopped(), files_.stopped().value_or(""),
                    machine_.stopped().value_or(""));
    int answers = 0;
    for (const StepEffect& effect : files_.effects()) answers += effect.message->reply_to() == id;
    SANDSTORE_CHECK(answers <= 1, "answers=", answers);
    files_.drop_effects();
}

// One message that somebody else would deal with.
bool ServedGroup::step() {
    if (auto proposal = files_.try_take(pb::Envelope::kPropose)) return propose(*proposal), true;
    if (auto read = files_.try_take(pb::Envelope::kReadIndex)) {
        pb::ReadIndexReply reply;
        reply.set_index(index_);
        return files_.answer(*read, message_of(reply)), true;
    }
    if (auto query = files_.try_take(pb::Envelope::kQuery)) return question(std::move(*query)), true;
    if (auto flush = machine_.try_take(pb::Envelope::kFlush)) {
        return machine_.deliver(std::move(*flush), pb::ACTOR_STATE_MACHINE), true;
    }
    if (auto applied = machine_.try_take(pb::Envelope::kApplied)) {
        const Message proposal = std::move(proposals_.front());
        proposals_.pop_front();
        pb::ProposeReply reply;
        reply.set_result((*applied)->applied().results(0).result());
        return files_.answer(proposal, message_of(std::move(reply))), true;
    }
    if (auto result = machine_.try_take(pb::Envelope::kQueryResult)) {
        auto asked = questions_.extract((*result)->reply_to());
        SANDSTORE_CHECK(!asked.empty(), "a question is answered twice");
        Message answer;
        *answer->mutable_query_result() = std::move(*(*result)->mutable_query_result());
        answer.payload = std::move(result->payload);
        return files_.answer(asked.mapped(), std::move(answer)), true;
    }
    return false;
}

void ServedGroup::propose(const Message& request) {
    std::string records;
    append_record(&records, 1, ++index_, RecordType::kCommand, request.payload.to_string());
    proposals_.push_back(request.clone());
    pb::Apply apply;
    apply.set_first_index(index_);
    apply.set_record_count(1);
    apply.set_want_results(true);
    machine_.deliver(message_of(std::move(apply), Payload(std::move(records))), pb::ACTOR_RAFT);
}

void ServedGroup::question(Message query) {
    Message copy;
    *copy->mutable_query() = query->query();
    // The answer may come at once, and is looked at later.
    const uint64_t id = machine_.request(std::move(copy), pb::ACTOR_FILES);
    questions_.emplace(id, std::move(query));
}

void ServedGroup::check() const {
    SANDSTORE_CHECK(state_.walk_hash() == state_.hash(), "index=", index_);
    if (state_.is_unfinished() || state_.is_dividing()) return;
    const std::unique_ptr<StateWriter> writer = state_.freeze();
    const std::unique_ptr<StateRestorer> restorer = state_.restorer(settings());
    while (!writer->done()) {
        const bool read = restorer->read(writer->next_piece());
        SANDSTORE_CHECK(read, "a snapshot cannot be read back: ", restorer->problem());
    }
    const bool whole = restorer->finish(index_);
    SANDSTORE_CHECK(whole, "a snapshot cannot be read back: ", restorer->problem());
}

}  // namespace sandstore
