// sandstore kv: tables of keys and values.
#include <gflags/gflags.h>

#include <cinttypes>
#include <cstdio>

#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/units.h"
#include "client/table.h"
#include "runtime/text.h"

DEFINE_string(kv_table, "default", "the table");
DEFINE_string(kv_if, "", "only if the value is this one now");
DEFINE_bool(kv_if_absent, false, "only if there is no such key");
DEFINE_uint64(kv_if_version, 0, "only if the row is of this version");
DEFINE_uint64(kv_lease, 0, "the row goes when this lease ends");
DEFINE_bool(kv_prefix, false, "KEY is what the keys begin with");
DEFINE_bool(kv_keys_only, false, "without the values");
DEFINE_uint64(kv_since, 0, "with the changes after this version; 0: from now on");
DEFINE_string(kv_ttl, "60s", "how long it lasts unless it is prolonged");

namespace sandstore {

namespace {

constexpr uint64_t kWatchUs = 30'000'000;

// As etcdctl has it: the value alone, so that scripts can use it.
void print_row(const pb::TableRow& row) {
    std::printf("%s\n", shown(row.key()).c_str());
    if (!FLAGS_kv_keys_only) std::printf("%s\n", shown(row.value()).c_str());
}

pb::KeyRange range_of(const std::vector<std::string>& keys) {
    if (keys.empty()) return Table::all();
    if (FLAGS_kv_prefix) return Table::with_prefix(keys[0]);
    pb::KeyRange range = Table::only(keys[0]);
    if (keys.size() > 1) range.set_to(keys[1]);
    return range;
}

void add_conditions(const std::string& key, pb::ChangeRows* changes) {
    if (FLAGS_kv_if_absent) changes->add_conditions()->set_version(0);
    if (FLAGS_kv_if_version != 0) changes->add_conditions()->set_version(FLAGS_kv_if_version);
    if (!FLAGS_kv_if.empty()) changes->add_conditions()->set_value(FLAGS_kv_if);
    for (pb::ChangeRows::Condition& condition : *changes->mutable_conditions()) condition.set_key(key);
}

// Nothing, or why it was not done.
void report(const std::string& key, const Result<pb::RowsChanged>& result, FsErrors& errors) {
    if (!result.ok()) return errors.say(key, result.status());
    if (!result->refused()) return;
    errors.say(key, result->has_found() ? str_cat("it is of version ", result->found().version(), " and another value")
                                        : std::string("there is no such key"));
}

// The first change makes the table: nobody has to plan for a few settings.
Result<pb::RowsChanged> change(Table& table, const pb::ChangeRows& changes) {
    Result<pb::RowsChanged> result = table.change(changes);
    if (result.code() != pb::STATUS_ENOENT) return result;
    const ClientStatus made = table.make();
    if (!made.ok() && made.code != pb::STATUS_EEXIST) return made;
    return table.change(changes);
}

CommandSpec kv_spec(FsSpec spec) {
    spec.flags.push_back("table=kv_table");
    return command_spec(spec);
}

int kv_put(int argc, char** argv) {
    const CommandSpec spec = kv_spec(
        {.name = "kv put",
         .summary = "Writes a value.",
         .usage = "sandstore kv put [--table=NAME] [--if=VALUE|--if-absent|--if-version=N] [--lease=ID] KEY VALUE",
         .flags = {"if=kv_if", "if_absent=kv_if_absent", "if_version=kv_if_version", "lease=kv_lease"},
         .positionals_min = 2,
         .positionals_max = 2,
         .positionals_name = "KEY VALUE",
         .notes = "With a condition that does not hold, nothing is changed and the exit status is 1.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        pb::ChangeRows changes;
        add_conditions(words[0], &changes);
        pb::TableRow* row = changes.add_changes()->mutable_put();
        row->set_key(words[0]);
        row->set_value(words[1]);
        row->set_lease_id(FLAGS_kv_lease);
        report(words[0], change(table, changes), errors);
    });
}

int kv_get(int argc, char** argv) {
    const CommandSpec spec = kv_spec({.name = "kv get",
                                      .summary = "Prints a value.",
                                      .usage = "sandstore kv get [--table=NAME] KEY",
                                      .positionals_min = 1,
                                      .positionals_max = 1,
                                      .positionals_name = "KEY"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        const Result<std::optional<pb::TableRow>> row = table.get(words[0]);
        if (!row.ok()) return errors.say(words[0], row.status());
        if (!row->has_value()) return errors.say(words[0], "there is no such key");
        std::printf("%s\n", shown((*row)->value()).c_str());
    });
}

int kv_delete(int argc, char** argv) {
    const CommandSpec spec = kv_spec(
        {.name = "kv del",
         .summary = "Removes a key, or all of a range.",
         .usage = "sandstore kv del [--table=NAME] [--prefix] [--if=VALUE|--if-version=N] KEY [END]",
         .flags = {"prefix=kv_prefix", "if=kv_if", "if_version=kv_if_version"},
         .positionals_min = 1,
         .positionals_max = 2,
         .positionals_name = "KEY [END]",
         .notes = "With END: the keys from KEY up to, but without, END. A long range goes in portions of 1000.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        const pb::KeyRange range = range_of(words);
        pb::KeyRange rest = range;
        while (true) {
            const Result<pb::KeyRange> here = table.first_part(rest);
            const Result<pb::RowsRead> found = here.ok() ? table.read(*here, 1000, true) : here.status();
            if (!found.ok()) return errors.say(words[0], found.status());
            pb::ChangeRows changes;
            add_conditions(words[0], &changes);
            pb::KeyRange* removed = changes.add_changes()->mutable_remove();
            *removed = *here;
            if (found->more()) removed->set_to(found->rows().rbegin()->key() + '\0');
            rest.set_from(removed->to());
            if (!found->rows().empty()) {
                const Result<pb::RowsChanged> done = table.change(changes);
                report(words[0], done, errors);
                if (!done.ok() || done->refused()) return;
            }
            if (rest.from().empty() || (!range.to().empty() && rest.from() >= range.to())) return;
        }
    });
}

int kv_list(int argc, char** argv) {
    const CommandSpec spec = kv_spec({.name = "kv list",
                                      .summary = "Prints keys and values, a line each, in the order of the keys.",
                                      .usage = "sandstore kv list [--table=NAME] [--prefix] [--keys-only] [KEY [END]]",
                                      .flags = {"prefix=kv_prefix", "keys_only=kv_keys_only"},
                                      .positionals_max = 2,
                                      .positionals_name = "[KEY [END]]"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        pb::KeyRange range = range_of(words);
        while (true) {
            const Result<pb::RowsRead> found = table.read(range, 0, FLAGS_kv_keys_only);
            if (!found.ok()) return errors.say(FLAGS_kv_table, found.status());
            for (const pb::TableRow& row : found->rows()) print_row(row);
            if (!found->more()) return;
            range.set_from(found->rows().rbegin()->key() + '\0');
        }
    });
}

int kv_watch(int argc, char** argv) {
    const CommandSpec spec =
        kv_spec({.name = "kv watch",
                 .summary = "Prints what changes, as it happens, until it is stopped.",
                 .usage = "sandstore kv watch [--table=NAME] [--prefix] [--since=VERSION] [KEY [END]]",
                 .flags = {"prefix=kv_prefix", "since=kv_since"},
                 .positionals_max = 2,
                 .positionals_name = "[KEY [END]]",
                 .notes = "A line each: the version, PUT or DELETE, the key, and the value.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        TableWatch watch(table, range_of(words), FLAGS_kv_since);
        while (true) {
            const Result<pb::RowChanges> changes = watch.next(kWatchUs);
            if (!changes.ok()) return errors.say(FLAGS_kv_table, changes.status());
            if (changes->lost()) {
                return errors.say(FLAGS_kv_table,
                                  "more has changed than is remembered: list the rows, and watch from there");
            }
            for (const pb::RowChanges::Change& change : changes->changes()) {
                std::printf("%" PRIu64 " %s %s%s%s\n", change.row().version(), change.removed() ? "DELETE" : "PUT",
                            shown(change.row().key()).c_str(), change.removed() ? "" : " ",
                            shown(change.row().value()).c_str());
            }
            std::fflush(stdout);
        }
    });
}

int kv_lease(int argc, char** argv) {
    const CommandSpec spec =
        kv_spec({.name = "kv lease",
                 .summary = "Prints the number of a new lease, prolongs one, or ends it with --ttl=0s.",
                 .usage = "sandstore kv lease [--table=NAME] [--ttl=60s] [ID]",
                 .flags = {"ttl=kv_ttl"},
                 .positionals_max = 1,
                 .positionals_name = "[ID]",
                 .notes = "Rows that were put with --lease=ID go when it is over.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        Table table(client, FLAGS_kv_table);
        const std::optional<uint64_t> lifetime_us = parse_duration_us(FLAGS_kv_ttl);
        if (!lifetime_us) return errors.say("--ttl", "expected a time like 60s");
        const uint64_t id = words.empty() ? 0 : std::strtoull(words[0].c_str(), nullptr, 10);
        if (!words.empty() && id == 0) return errors.say(words[0], "the number of a lease is expected");
        Result<uint64_t> lease = table.lease(id, *lifetime_us);
        if (lease.code() == pb::STATUS_ENOENT && id == 0 && table.make().ok()) lease = table.lease(id, *lifetime_us);
        if (!lease.ok()) return errors.say(words.empty() ? FLAGS_kv_table : words[0], lease.status());
        std::printf("%" PRIu64 "\n", *lease);
    });
}

int kv_tables(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "kv tables",
                                           .summary = "Prints which tables there are, and on which nodes.",
                                           .usage = "sandstore kv tables"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>&, FsErrors& errors) {
        const Result<std::vector<pb::Group>> groups = Table::list(client);
        if (!groups.ok()) return errors.say("tables", groups.status());
        for (const pb::Group& group : *groups) {
            if (group.gone_at_us() != 0) continue;  // It has no keys any more.
            std::string nodes;
            for (const pb::GroupReplica& replica : group.replicas()) {
                if (replica.phase() == pb::GroupReplica::GOES) continue;
                str_append(&nodes, nodes.empty() ? "" : ",", replica.node());
            }
            const std::string from = group.range().from().empty() ? "" : " from " + shown(group.range().from());
            std::printf("%-24s group %-6u %s%s\n", group.name().c_str(), group.id(), nodes.c_str(), from.c_str());
        }
    });
}

int kv_drop(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "kv drop",
                                           .summary = "Removes tables with all their rows.",
                                           .usage = "sandstore kv drop TABLE...",
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "TABLE"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& names, FsErrors& errors) {
        for (const std::string& name : names) {
            const ClientStatus status = Table(client, name).remove();
            if (!status.ok()) errors.say(name, status);
        }
    });
}

constexpr Command kCommands[] = {
    {"get", kv_get, "print a value", "get KEY"},
    {"put", kv_put, "write a value, also only if it is still the old one", "put [--if=VALUE] KEY VALUE"},
    {"del", kv_delete, "remove a key, or all of a range", "del [--prefix] KEY [END]"},
    {"list", kv_list, "print keys and values in order", "list [--prefix] [KEY [END]]"},
    {"watch", kv_watch, "print what changes, as it happens", "watch [--prefix] [--since=VERSION] [KEY [END]]"},
    {"lease", kv_lease, "make or prolong a lease, on which rows may hang", "lease [--ttl=60s] [ID]"},
    {"tables", kv_tables, "which tables there are", "tables"},
    {"drop", kv_drop, "remove a table with all its rows", "drop TABLE"},
};

}  // namespace

int kv_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {"kv", "tables of keys and values, for what programs have to agree on.",
                                       "[flags]",
                                       "They talk to any node: --servers (SANDSTORE_SERVERS, SANDSTORE_ADDR) and "
                                       "--timeout. Without --table the table\nis called `default`, and made when it is "
                                       "needed. `sandstore kv COMMAND --help` tells more."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
