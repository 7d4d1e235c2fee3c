#include "services/oidc/user_upkeep.h"

#include <utility>

#include "runtime/message_of.h"
#include "services/access/identity_space.h"
#include "services/access/logouts.h"
#include "services/access/people.h"
#include "services/oidc/enrollment.h"

namespace sandstore::oidc {
namespace {

constexpr uint64_t kUpkeepTickUs = 3'000'000;
constexpr uint64_t kSweepEveryUs = 600'000'000;
constexpr uint64_t kSpaceReportUs = 30'000'000;

}  // namespace

UserUpkeep::UserUpkeep(Gatekeeper& keeper) : keeper_(keeper) {
    keeper_.after(kUpkeepTickUs, [this] { tick(); });
}

// A node that changes the identities knows the result, so an idle one need not ask, except to see a warning end.
void UserUpkeep::tick() {
    keeper_.after(kUpkeepTickUs, [this] { tick(); });
    report();
    if (warning_.empty() && keeper_.dispatcher().now_us() < next_sweep_us_) return;
    keeper_.cache().renew(0, [this](bool is_current) {
        if (is_current && keeper_.dispatcher().now_us() >= next_sweep_us_) sweep();
    });
}

void UserUpkeep::report() {
    const Directory& directory = keeper_.cache().directory();
    const bool has_warned = !warning_.empty();
    if (std::exchange(measured_version_, directory.version()) != directory.version())
        warning_ = IdentitySpace(directory).warning();
    if (warning_.empty() && !has_warned) return;
    pb::ReportedProblem problem;
    problem.set_kind(pb::ReportedProblem::IDENTITIES_FILLING);
    problem.set_subject("identities:");  // Earlier releases show it in front of the detail.
    problem.set_detail(warning_);
    problem.set_lifetime_us(warning_.empty() ? 0 : kSpaceReportUs);
    keeper_.dispatcher().send(pb::ACTOR_STATUS, message_of(std::move(problem)));
}

// A clock that is ahead removes records too early, which loses nothing.
void UserUpkeep::sweep() {
    const Directory& directory = keeper_.cache().directory();
    next_sweep_us_ = keeper_.dispatcher().now_us() + kSweepEveryUs;
    pb::ChangeIdentities change = plan_expiry(directory, keeper_.dispatcher().wall_us());
    // Each removed user leaves a record that ends their keys. Otherwise only a logout would clear those away.
    if (change.records().empty() && !warning_.empty())
        change = plan_logouts(directory, {}, keeper_.dispatcher().wall_us());
    if (change.records().empty()) return;
    store_people(keeper_, change, [this](const pb::Status& status) {
        if (status.code() == pb::STATUS_OK) next_sweep_us_ = 0;  // More may be due.
    });
}

}  // namespace sandstore::oidc
