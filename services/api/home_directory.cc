#include "services/api/home_directory.h"

#include "actors/fs/permissions.h"
#include "services/http/request_access.h"

namespace sandstore::api {
namespace {

bool is_untouched_directory(const pb::QueryResult& listing) {
    constexpr uint32_t kNewDirectoryMode = 0755;
    const pb::Attributes& found = listing.attributes();
    return listing.status().code() == pb::STATUS_OK && listing.entries().empty() && found.uid() == 0 &&
           found.gid() == 0 && found.mode() == kNewDirectoryMode;
}

Task<> give_directory(Gatekeeper& keeper, cluster::Router& router, const Guest& creator, const pb::Caller& owner,
                      const std::string& path) {
    Message question;
    pb::ListDirectory& list = *question->mutable_query()->mutable_list_directory();
    list.mutable_at()->set_path(path);
    list.mutable_at()->set_no_follow(true);
    list.set_limit(1);
    const Message listed = co_await router.ask_group(pb::Group::default_instance(), std::move(question));
    if (!is_untouched_directory(listed->query_result())) co_return;

    Message request;
    request->mutable_mutation()->set_storage_access(pb::STORAGE_ACCESS_GUARDED);
    pb::SetAttributes& set = *request->mutable_mutation()->mutable_set_attributes();
    set.mutable_at()->set_inode(listed->query_result().attributes().inode());
    set.set_uid(owner.uid());
    set.set_gid(owner.gid());
    RequestAccess access(&keeper, creator);
    access.operation = operation_name(request.envelope());
    access.guest.subject = path;
    const Need need = need_of(request.envelope(), nullptr);
    const pb::Status admitted = co_await access.authorize(need, 0);
    if (admitted.code() != pb::STATUS_OK) co_return;
    const Message reply = co_await router.ask_group(pb::Group::default_instance(), std::move(request));
    access.outcome = cluster::status_of(reply);
}

}  // namespace

Task<> give_home_directories(Gatekeeper& keeper, cluster::Router& router, const Guest& creator, std::string user) {
    const Awaited<bool> renewed;
    keeper.cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
    co_await renewed;
    std::string ignored;
    const Account* giver = keeper.account_of(creator, &ignored);
    const Account* account = keeper.cache().directory().account(user);
    if (giver == nullptr || !giver->caller.unchecked() || account == nullptr || account->caller.uid() == kNobody)
        co_return;
    const pb::Caller owner = account->caller;  // The directory of identities may change during a wait.
    for (const pb::Export& rule : owner.exports()) {
        const bool is_home = rule.writable() && !rule.squash() && rule.path().ends_with("/" + user);
        if (is_home) co_await give_directory(keeper, router, creator, owner, rule.path());
    }
}

}  // namespace sandstore::api
