// sandstore cluster mounts and sandstore cluster evict.
#include <json/json.h>

#include <charconv>
#include <cstdio>

#include "apps/cluster/cluster_tools.h"
#include "apps/fs/cluster_tree.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/status/mount_json.h"

namespace sandstore {

namespace {

void print_mounts_json(const std::vector<pb::MountStatus>& mounts) {
    Json::Value all(Json::arrayValue);
    for (const pb::MountStatus& mount : mounts) all.append(mount_json(mount));
    std::fputs(all.toStyledString().c_str(), stdout);
}

std::vector<std::string> holding_row(uint64_t id, const pb::MountStatus::Held& held) {
    const std::string path = held.path().empty() ? str_cat("inode ", held.inode()) : shown(held.path());
    if (!held.has_lock()) return {str_cat(id), "delegation", "held", "-", "-", path};
    const pb::Lock& lock = held.lock();
    return {str_cat(id),
            str_cat(lock.whole_file() ? "flock " : "fcntl ", lock.type() == pb::LOCK_TYPE_WRITE ? "write" : "read"),
            held.waiting() ? "waiting" : "held",
            str_cat(lock.begin(), "-", lock.end() == 0 ? "EOF" : str_cat(lock.end() - 1)),
            lock.process() == 0 ? "-" : str_cat(lock.process()),
            path};
}

void print_mounts(const std::vector<pb::MountStatus>& mounts) {
    std::vector<std::vector<std::string>> rows = {
        {"ID", "HOST", "PID", "MOUNT POINT", "DIRECTORY", "VERSION", "SILENT", "LOCKS", "DELEGATIONS"}};
    std::vector<std::vector<std::string>> holdings = {{"ID", "KIND", "STATE", "BYTES", "PID", "PATH"}};
    for (const pb::MountStatus& mount : mounts) {
        const pb::MountDescription& about = mount.description();
        const auto known = [&](const std::string& text) { return mount.has_description() ? shown(text) : "-"; };
        rows.push_back({str_cat(mount.id()), known(about.host()), known(str_cat(about.process())),
                        known(about.mount_point()), known(about.directory()), known(about.version()),
                        str_cat(mount.silent_us() / 1'000'000, " s"), str_cat(mount.lock_count()),
                        known(str_cat(mount.delegations_size()))});
        for (const auto& lock : mount.locks()) holdings.push_back(holding_row(mount.id(), lock));
        for (const auto& delegation : mount.delegations()) holdings.push_back(holding_row(mount.id(), delegation));
    }
    print_table(rows, {"SILENT", "LOCKS", "DELEGATIONS"});
    if (holdings.size() == 1) return;
    std::puts("");
    print_table(holdings);
}

}  // namespace

int cluster_mounts(int argc, char** argv) {
    const CommandSpec spec = command_spec(
        {.name = "cluster mounts",
         .summary = "List the mounts with their locks and delegations.",
         .usage = "sandstore cluster mounts [--json]",
         .flags = {"json"},
         .notes =
             "A mount renews its lease every 15 s, and leaves the list after 60 s of silence. A row without a host is\n"
             "`sandstore lock` or a mount of an earlier release. At most 1000 locks of each mount are shown.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>&, FsErrors& errors) {
        std::vector<pb::MountStatus> mounts;
        for (bool has_more = true; has_more;) {
            pb::Query query;
            query.mutable_list_mounts()->set_after(mounts.empty() ? 0 : mounts.back().id());
            const Message reply = call_cluster(client, message_of(std::move(query)));
            if (const ClientStatus status(status_of_reply(reply)); !status.ok())
                return errors.say("cannot list the mounts", status);
            for (const pb::MountStatus& mount : reply->query_result().mounts())
                mounts.emplace_back(mount).set_silent_us(mount.silent_us() + reply->query_result().clock_age_us());
            has_more = reply->query_result().more();
        }
        FLAGS_json ? print_mounts_json(mounts) : print_mounts(mounts);
    });
}

int cluster_evict(int argc, char** argv) {
    const CommandSpec spec = command_spec(
        {.name = "cluster evict",
         .summary = "Release the locks, delegations and unlinked open files of a mount.",
         .usage = "sandstore cluster evict ID",
         .positionals_min = 1,
         .positionals_max = 1,
         .positionals_name = "ID",
         .notes =
             "`sandstore cluster mounts` shows the ids. The mount's writes to files that it had locked fail with EIO.\n"
             "If it is running, it registers again; remove its access key to keep it out.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& text = parsed.positionals.front();
    uint64_t id = 0;
    if (std::from_chars(text.data(), text.data() + text.size(), id).ptr != text.data() + text.size() || id == 0)
        return usage_error(spec, str_cat("bad id \"", text, "\": expected a number from `sandstore cluster mounts`"));
    pb::Mutation mutation;
    mutation.mutable_evict_mount()->set_id(id);
    Client client(client_options_from_flags());
    const ClientStatus status(status_of_reply(call_cluster(client, message_of(std::move(mutation)))));
    if (status.ok()) {
        std::printf("Evicted mount %s.\n", text.c_str());
        return 0;
    }
    std::fprintf(stderr, "sandstore cluster evict: cannot evict mount %s: %s\n", text.c_str(), status.text().c_str());
    return 1;
}

}  // namespace sandstore
