#include "services/oidc/enrollment.h"

#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/access/people.h"

namespace sandstore::oidc {
namespace {

constexpr size_t kEnrollmentsMax = 256;
constexpr uint64_t kEnrollmentAttemptUs = 2'000'000;
constexpr uint64_t kEnrollmentPauseUs = 50'000;
constexpr std::string_view kNotEnrolled = "cannot create the user for this first sign-on: ";

}  // namespace

void Enrollment::add(std::string name, Json::Value record, Done done) {
    if (waiting_.size() >= kEnrollmentsMax)
        return done(make_status(pb::STATUS_UNAVAILABLE,
                                str_cat(kNotEnrolled, "too many at once (limit ", kEnrollmentsMax, ")")));
    waiting_.push_back(
        {std::move(name), std::move(record), keeper_.dispatcher().now_us() + Gatekeeper::kPatienceUs, std::move(done)});
    if (waiting_.size() == 1) attempt();
}

void Enrollment::attempt() {
    keeper_.cache().renew(0, [this](bool is_current) { store(is_current); });
}

void Enrollment::store(bool is_current) {
    const Directory& directory = keeper_.cache().directory();
    if (!is_current) last_failure_ = "this node cannot reach a majority";
    std::map<std::string, Json::Value> people;
    for (const Waiter& waiter : waiting_) people.emplace(waiter.name, waiter.record);
    const pb::ChangeIdentities change = plan_people(directory, people);
    std::vector<std::pair<Done, pb::Status>> ended;
    for (Waiter& waiter : std::exchange(waiting_, {})) {
        const auto fail = [&](pb::StatusCode code, std::string_view why) {
            ended.emplace_back(std::move(waiter.done), make_status(code, str_cat(kNotEnrolled, why)));
        };
        if (directory.find_person(person_key(waiter.record)) != nullptr) {
            ended.emplace_back(std::move(waiter.done), pb::Status());
        } else if (change.records().empty()) {
            fail(pb::STATUS_EACCES, "the identities exceed 1.5 MiB; ask an administrator to remove unused users");
        } else if (keeper_.dispatcher().now_us() >= waiter.until_us) {
            fail(pb::STATUS_UNAVAILABLE, last_failure_.empty() ? "timeout" : last_failure_);
        } else {
            waiting_.push_back(std::move(waiter));
        }
    }
    if (!waiting_.empty()) {
        pb::Mutation mutation;
        *mutation.mutable_change_identities() = change;
        ask_first_group(keeper_.dispatcher(), message_of(std::move(mutation)), kEnrollmentAttemptUs,
                        [this, change](const pb::Status& status, const Message&) {
                            last_failure_ = status.message();
                            if (status.code() == pb::STATUS_OK) audit(change);
                            keeper_.after(kEnrollmentPauseUs, [this] { attempt(); });
                        });
    }
    for (const auto& [done, status] : ended) done(status);
}

void Enrollment::audit(const pb::ChangeIdentities& change) {
    for (const pb::IdentityRecord& record : change.records()) {
        Pass pass;
        pass.changes = true;
        pass.event.user = record.path().substr(record.path().find('/') + 1);
        pass.event.operation = "first_sign_on";
        pass.event.subject = str_cat(record.path(), " ", record.json());
        keeper_.finish(std::move(pass), {});
    }
}

}  // namespace sandstore::oidc
