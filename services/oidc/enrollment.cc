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

void store_people(Gatekeeper& keeper, const pb::ChangeIdentities& change, std::function<void(const pb::Status&)> done) {
    std::vector<AuditEvent> events;
    for (const pb::IdentityRecord& record : change.records()) {
        const bool is_renewed = !record.json().empty() && keeper.cache().directory().records().contains(record.path());
        if (is_renewed || !record.path().starts_with("users/")) continue;
        AuditEvent& event = events.emplace_back();
        event.user = record.path().substr(record.path().find('/') + 1);
        event.operation = record.json().empty() ? "user_expired" : "first_sign_on";
        event.subject = str_cat(record.path(), record.json().empty() ? "" : " ", record.json());
    }
    pb::Mutation mutation;
    *mutation.mutable_change_identities() = change;
    ask_first_group(
        keeper.dispatcher(), message_of(std::move(mutation)), kEnrollmentAttemptUs,
        [&keeper, events = std::move(events), done = std::move(done)](const pb::Status& status, const Message&) {
            for (size_t i = 0; status.code() == pb::STATUS_OK && i < events.size(); ++i) {
                Pass pass;
                pass.changes = true;
                pass.event = events[i];
                keeper.finish(std::move(pass), {});
            }
            done(status);
        });
}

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
    for (const Waiter& waiter : waiting_) people[waiter.name] = waiter.record;  // The last one expires last.
    const pb::ChangeIdentities change = plan_people(directory, people, is_for_owners_);
    std::vector<std::pair<Done, pb::Status>> ended;
    for (Waiter& waiter : std::exchange(waiting_, {})) {
        const auto fail = [&](pb::StatusCode code, std::string_view why) {
            ended.emplace_back(std::move(waiter.done), make_status(code, str_cat(kNotEnrolled, why)));
        };
        if (is_enrolled(directory, waiter.record)) {
            ended.emplace_back(std::move(waiter.done), pb::Status());
        } else if (change.records().empty()) {
            fail(pb::STATUS_EACCES,
                 "the identities are at their limit of 1.5 MiB; ask an administrator to remove unused users, for "
                 "example with `sandstore provider remove-users`");
        } else if (keeper_.dispatcher().now_us() >= waiter.until_us) {
            fail(pb::STATUS_UNAVAILABLE, last_failure_.empty() ? "timeout" : last_failure_);
        } else {
            waiting_.push_back(std::move(waiter));
        }
    }
    if (!waiting_.empty()) {
        store_people(keeper_, change, [this](const pb::Status& status) {
            last_failure_ = status.message();
            keeper_.after(kEnrollmentPauseUs, [this] { attempt(); });
        });
    }
    for (const auto& [done, status] : ended) done(status);
}

}  // namespace sandstore::oidc
