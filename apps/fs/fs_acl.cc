// sandstore fs getfacl, setfacl.
#include <gflags/gflags.h>

#include <cstdio>

#include "apps/common/acl_text.h"
#include "apps/fs/fs_tools.h"
#include "runtime/text.h"

DEFINE_string(acl_modify, "", "ACL entries to add or change: u:1000:rw,g:7:r");
DEFINE_string(acl_remove, "", "ACL entries to remove: u:1000,g:7");
DEFINE_bool(acl_remove_all, false, "remove all extended ACL entries and keep the permission bits");
DEFINE_bool(acl_default, false, "operate on a directory's default ACL, which new files and subdirectories inherit");

namespace sandstore {

namespace {

constexpr const char* kAccess = "system.posix_acl_access";
constexpr const char* kDefault = "system.posix_acl_default";

// The list of that name; without one, what the mode says.
Result<AclText> list_of(Client& client, const std::string& path, const char* name, uint32_t mode) {
    const Result<std::string> value = client.extended_attribute(path, name);
    if (value.ok()) return AclText::of_bytes(*value);
    if (value.code() == pb::STATUS_ENODATA) return AclText::of_mode(mode);
    return value.status();
}

void show(Client& client, const std::string& path, FsErrors& errors) {
    const Result<pb::Attributes> of = client.stat(path);
    if (!of.ok()) return errors.say(path, of.status());
    const Result<AclText> access = list_of(client, path, kAccess, of->mode());
    if (!access.ok()) return errors.say(path, access.status());
    std::printf("# file: %s\n# owner: %u\n# group: %u\n%s", shown(path).c_str(), of->uid(), of->gid(),
                access->lines("").c_str());
    const Result<std::string> given = client.extended_attribute(path, kDefault);
    if (given.ok()) std::printf("%s", AclText::of_bytes(*given).lines("default:").c_str());
    std::printf("\n");
}

void change(Client& client, const std::string& path, FsErrors& errors) {
    const char* const name = FLAGS_acl_default ? kDefault : kAccess;
    const Result<pb::Attributes> of = client.stat(path);
    if (!of.ok()) return errors.say(path, of.status());
    if (FLAGS_acl_remove_all) {
        const ClientStatus status = client.set_extended_attribute(path, name, std::nullopt);
        if (!status.ok() && status.code != pb::STATUS_ENODATA) errors.say(path, status);
        return;
    }
    const Result<AclText> present = list_of(client, path, name, of->mode());
    if (!present.ok()) return errors.say(path, present.status());
    AclText list = *present;
    std::string wrong = list.set(FLAGS_acl_modify);
    if (wrong.empty() && !FLAGS_acl_remove.empty()) wrong = list.remove(FLAGS_acl_remove);
    if (!wrong.empty()) return errors.say(path, wrong);
    const ClientStatus status = client.set_extended_attribute(path, name, list.bytes());
    if (!status.ok()) errors.say(path, status);
}

}  // namespace

int fs_getfacl(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs getfacl",
                      .summary = "Show the POSIX access control lists (ACLs) of files and directories.",
                      .usage = "sandstore fs getfacl PATH...",
                      .positionals_min = 1,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) show(client, path, errors);
    });
}

int fs_setfacl(int argc, char** argv) {
    const CommandSpec spec = command_spec(
        {.name = "fs setfacl",
         .summary = "Change the POSIX access control lists (ACLs) of files and directories.",
         .usage = "sandstore fs setfacl [-d] -m ENTRIES|-x ENTRIES|-b PATH...",
         .flags = {"modify=acl_modify", "remove=acl_remove", "remove-all=acl_remove_all", "default=acl_default"},
         .letters = {{'m', "modify"}, {'x', "remove"}, {'b', "remove-all"}, {'d', "default"}},
         .positionals_min = 1,
         .positionals_max = kAnyNumber,
         .positionals_name = "PATH",
         .notes = "Users and groups are given as numeric IDs. Mounts enforce the ACLs.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const bool says = !FLAGS_acl_modify.empty() || !FLAGS_acl_remove.empty();
    if (says == FLAGS_acl_remove_all) return usage_error(spec, "expected entries to change (-m, -x), or -b");
    Client client(fs_client_options());
    FsErrors errors;
    for (const std::string& path : parsed.positionals) change(client, path, errors);
    return errors.exit_status();
}

}  // namespace sandstore
