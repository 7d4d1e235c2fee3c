#include "services/s3/long_operation.h"

#include "services/s3/content.h"

namespace sandstore::s3 {
namespace {

// The AWS SDK for C++, and so pyarrow, gives up after 3 s without a byte.
constexpr uint64_t kKeepAliveUs = 1'000'000;
constexpr uint64_t kVersionIdWaitUs = 1'500'000;  // The early 200 waits this much longer for a version id.

struct KeepAliveState {
    bool is_writing = false;
    bool is_over = false;
};

void add_expected_headers(Call& call, const pb::ChangeObject& put) {
    pb::ObjectVersion object = put.put().object();
    pb::ObjectChanged expected;
    expected.set_version(put.put().version());
    expected.set_modified_us(call.wall_us());
    add_headers_of_new(call, &object, expected);
}

Task<> send_blanks(Call& call, const pb::ChangeObject* put, KeepAliveState* state) {
    const World& world = call.store.router().world();
    while (!state->is_over) {
        co_await world.sleep(kKeepAliveUs);
        if (put != nullptr && !call.exchange.is_answered()) {
            const bool lacks_id =
                put->put().version() == 0 && call.bucket->settings.versioning() == pb::VERSIONING_ENABLED;
            if (lacks_id) co_await world.sleep(kVersionIdWaitUs);
            add_expected_headers(call, *put);
        }
        state->is_writing = true;
        co_await call.keep_waiting();
        state->is_writing = false;
    }
}

}  // namespace

Task<> answer_when_done(Call& call, Task<std::string> work, const pb::ChangeObject* put) {
    std::string document;
    std::exception_ptr failure;
    {
        KeepAliveState state;
        const Task<> blanks = send_blanks(call, put, &state);
        try {
            document = co_await work;
        } catch (const Error&) {
            failure = std::current_exception();
        }
        state.is_over = true;
        // A half-written blank would corrupt the framing. This also throws ConnectionLost if a write has failed.
        if (state.is_writing) co_await blanks;
    }
    if (failure) std::rethrow_exception(failure);
    co_await call.answer_document(std::move(document));
}

Task<> name_new_version(Call& call, pb::ChangeObject* step) {
    if (call.bucket->settings.versioning() != pb::VERSIONING_ENABLED || step->has_import() || step->has_pair())
        co_return;
    const uint64_t version = co_await call.store.name_version(call.bucket, call.request.key);
    step->mutable_put()->set_version(version);
}

Task<pb::ObjectChanged> commit_long_operation(Call& call, pb::ChangeObject* step) {
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, call.request.key, *step);
    // Once the client has been told the version id, it must get that version or an error.
    if (changed.refusal() != pb::REFUSAL_OVERTAKEN || call.exchange.is_answered()) co_return changed;
    step->mutable_put()->clear_version();
    co_return co_await call.store.change(call.bucket, call.request.key, *step);
}

}  // namespace sandstore::s3
