// Changes the owner, group and mode of a file or directory.
#include "services/console/conditions.h"
#include "services/console/file_privileges.h"
#include "services/console/handlers.h"

namespace sandstore::console {

Task<> set_file_attributes(Call& call) {
    constexpr uint64_t kIdMax = UINT32_MAX - 1, kModeMax = 07777;
    const std::string path = checked_path(call, call.required("path"));
    Message question;
    pb::At& at = *question->mutable_query()->mutable_stat()->mutable_at();
    at.set_path(path);
    at.set_no_follow(true);
    const Message found = co_await call.ask(std::move(question));
    const pb::Attributes& now = found->query_result().attributes();
    if (now.type() == pb::FILE_TYPE_SYMBOLIC_LINK)
        fail(cluster::kInvalidArgument, str_cat(displayed(path), " is a symbolic link: name its target instead"));
    const std::string current = str_cat(now.uid(), ":", now.gid(), ":", now.mode());
    if (call.query.contains("expected") && call.parameter("expected") != current)
        fail(s3::kPreconditionFailed, str_cat("the owner, group or mode of ", displayed(path), " has changed"));

    Message request;
    pb::SetAttributes& set = *request->mutable_mutation()->mutable_set_attributes();
    set.mutable_at()->set_path(path);
    set.mutable_at()->set_no_follow(true);
    if (call.query.contains("uid")) set.set_uid(call.number("uid", 0, 0, kIdMax));
    if (call.query.contains("gid")) set.set_gid(call.number("gid", 0, 0, kIdMax));
    if (call.query.contains("mode")) set.set_mode(call.number("mode", 0, 0, kModeMax));
    if (!set.has_uid() && !set.has_gid() && !set.has_mode())
        fail(cluster::kInvalidArgument, "one of the parameters uid, gid and mode is required");
    // As with chown(2). A mode in the same request says which bits the new owner gets.
    if ((set.has_uid() && set.uid() != now.uid()) || (set.has_gid() && set.gid() != now.gid())) {
        co_await drop_privileges(call, now, false, nullptr);
        set.set_drop_set_id(!set.has_mode() && now.type() == pb::FILE_TYPE_REGULAR);
    }
    if (call.query.contains("expected")) {
        pb::FileCondition condition;
        condition.set_inode(now.inode());
        condition.set_uid(now.uid());
        condition.set_gid(now.gid());
        condition.set_mode(now.mode());
        co_await add_condition(call, std::move(condition), &request);
    }
    const Message reply = co_await ask_conditionally(call, std::move(request));
    call.result = entry_json(std::string_view(path).substr(path.rfind('/') + 1), reply->mutation_result().attributes());
}

}  // namespace sandstore::console
