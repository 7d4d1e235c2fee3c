// sandstore fs ln, chmod, chown, touch, getfattr, setfattr.
#include <gflags/gflags.h>

#include <charconv>
#include <cstdio>
#include <optional>

#include "apps/fs/cluster_tree.h"
#include "apps/fs/fs_tools.h"
#include "runtime/one_line.h"
#include "runtime/path_arguments.h"
#include "runtime/text.h"

DEFINE_bool(symbolic, false, "create a symbolic link instead of a hard link");
DEFINE_string(attribute_name, "", "attribute name including its namespace, such as user.origin");
DEFINE_string(attribute_value, "", "attribute value, taken literally");
DEFINE_bool(attribute_remove, false, "remove the attribute");

namespace sandstore {

namespace {

std::optional<uint32_t> number_in(std::string_view text, int base) {
    uint32_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
    if (error != std::errc() || end != text.data() + text.size() || text.empty()) return std::nullopt;
    return value;
}

// As with chown(2), a file loses its setuid and setgid bits and its capabilities when it passes to another owner.
void drop_privileges_of_old_owner(Client& client, const std::string& path, pb::SetAttributes* set) {
    const Result<pb::Attributes> old = client.stat(path);
    throw_if_failed(path, old.status());
    const bool changes = (set->has_uid() && set->uid() != old->uid()) || (set->has_gid() && set->gid() != old->gid());
    if (!changes || old->type() != pb::FILE_TYPE_REGULAR) return;
    remove_capabilities(client, path, *old);
    set->set_drop_set_id((old->mode() & kSetIdBits) != 0);
}

// For commands whose first word says what all the paths behind it get.
int change_attributes(int argc, char** argv, const CommandSpec& spec,
                      const std::function<std::string(const std::string& word, pb::SetAttributes* set)>& read) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    pb::SetAttributes wanted;
    if (const std::string wrong = read(parsed.positionals.front(), &wanted); !wrong.empty()) {
        return usage_error(spec, wrong);
    }
    Client client(fs_client_options());
    FsErrors errors;
    for (size_t i = 1; i < parsed.positionals.size(); ++i) {
        const std::string& path = parsed.positionals[i];
        pb::SetAttributes set = wanted;
        set.mutable_at()->set_path(path);
        errors.attempt([&] {
            if (set.has_uid() || set.has_gid()) drop_privileges_of_old_owner(client, path, &set);
            throw_if_failed(path, client.set_attributes(std::move(set)).status());
        });
    }
    return errors.exit_status();
}

}  // namespace

int fs_ln(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs ln",
                                           .summary = "Create a hard link or a symbolic link.",
                                           .usage = "sandstore fs ln [-s] TARGET PATH",
                                           .flags = {"symbolic"},
                                           .letters = {{'s', "symbolic"}},
                                           .positionals_min = 2,
                                           .positionals_max = 2,
                                           .positionals_name = "TARGET PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const ClientStatus status = FLAGS_symbolic ? client.make_symbolic_link(paths[0], paths[1])
                                                   : client.link_file(without_cluster_mark(paths[0]), paths[1]);
        if (!status.ok()) errors.say(str_cat(paths[1], " -> ", paths[0]), status);
    });
}

int fs_chmod(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs chmod",
                                           .summary = "Change the permissions of files and directories.",
                                           .usage = "sandstore fs chmod MODE PATH...",
                                           .positionals_min = 2,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "MODE PATH",
                                           .notes = "MODE is octal: 644, 2775.\n"});
    return change_attributes(argc, argv, spec, [](const std::string& word, pb::SetAttributes* set) -> std::string {
        const std::optional<uint32_t> mode = number_in(word, 8);
        if (!mode || *mode > 07777) return str_cat("bad mode \"", word, "\": expected octal digits, at most 7777");
        set->set_mode(*mode);
        return {};
    });
}

int fs_chown(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs chown",
                                           .summary = "Change the owner and group of files and directories.",
                                           .usage = "sandstore fs chown UID[:GID] PATH...",
                                           .positionals_min = 2,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "UID[:GID] PATH",
                                           .notes = "IDs are numeric. :GID changes only the group. A file that changes "
                                                    "its owner or group loses its setuid and\n"
                                                    "setgid bits and its capabilities.\n"});
    return change_attributes(argc, argv, spec, [](const std::string& word, pb::SetAttributes* set) -> std::string {
        const size_t colon = std::min(word.find(':'), word.size());
        const std::string_view owner = std::string_view(word).substr(0, colon);
        const std::string_view group = std::string_view(word).substr(std::min(colon + 1, word.size()));
        const std::optional<uint32_t> uid = number_in(owner, 10);
        const std::optional<uint32_t> gid = number_in(group, 10);
        const bool good = (uid || owner.empty()) && (gid || group.empty()) && (uid || gid);
        if (!good) return str_cat("bad owner \"", word, "\": expected numbers, UID, UID:GID or :GID");
        if (uid) set->set_uid(*uid);
        if (gid) set->set_gid(*gid);
        return {};
    });
}

int fs_touch(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs touch",
                      .summary = "Update the timestamps of files, and create those that do not exist.",
                      .usage = "sandstore fs touch PATH...",
                      .positionals_min = 1,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) {
            pb::SetAttributes now;
            now.mutable_at()->set_path(path);
            now.set_access_time_now(true);
            now.set_modify_time_now(true);
            Result<pb::Attributes> result = client.set_attributes(std::move(now));
            if (result.code() == pb::STATUS_ENOENT) result = client.create_file(path);
            if (!result.ok()) errors.say(path, result.status());
        }
    });
}

int fs_getfattr(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs getfattr",
                                           .summary = "Show extended attributes and their values.",
                                           .usage = "sandstore fs getfattr PATH...",
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) {
            const Result<std::vector<std::string>> names = client.extended_attributes(path);
            if (!names.ok()) {
                errors.say(path, names.status());
                continue;
            }
            for (const std::string& name : *names) {
                const Result<std::string> value = client.extended_attribute(path, name);
                if (!value.ok()) continue;  // Removed since.
                std::printf("%s: %s=%s\n", shown(path).c_str(), shown(name).c_str(), one_line(*value).c_str());
            }
        }
    });
}

int fs_setfattr(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs setfattr",
                      .summary = "Set or remove an extended attribute.",
                      .usage = "sandstore fs setfattr -n NAME [-v VALUE|-x] PATH...",
                      .flags = {"name=attribute_name", "value=attribute_value", "remove=attribute_remove"},
                      .letters = {{'n', "name"}, {'v', "value"}, {'x', "remove"}},
                      .positionals_min = 1,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        if (FLAGS_attribute_name.empty()) return errors.say("-n", "missing attribute name");
        for (const std::string& path : paths) {
            const std::optional<std::string> value =
                FLAGS_attribute_remove ? std::nullopt : std::optional<std::string>(FLAGS_attribute_value);
            const ClientStatus status = client.set_extended_attribute(path, FLAGS_attribute_name, value);
            if (!status.ok()) errors.say(path, status);
        }
    });
}

}  // namespace sandstore
