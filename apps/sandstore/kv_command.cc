// sandstore kv: tables of keys and values.
#include <gflags/gflags.h>

#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>

#include "actors/keyspace/keys_as_rows.h"
#include "actors/table/search_tables.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "apps/common/table_errors.h"
#include "apps/fs/fs_tools.h"
#include "apps/sandstore/bucket_table_guard.h"
#include "apps/sandstore/kv_table.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_string(kv_table, "default", "name of the key-value table; etcd:keys stands for the keys of the etcd API");
DEFINE_string(kv_if, "",
              "compare-and-swap: apply the change only if the current value equals this, even if this is empty");
DEFINE_bool(kv_if_absent, false, "write only if the key does not exist");
DEFINE_uint64(kv_if_version, 0,
              "compare-and-swap: apply the change only if the row has this version; 0: only if the key does not exist");
DEFINE_bool(kv_with_version, false, "print the row's version and a space before the value");
DEFINE_uint64(kv_lease, 0, "ID of a lease whose expiry deletes the row; 0: no lease");
DEFINE_bool(kv_prefix, false, "treat KEY as a prefix");
DEFINE_bool(kv_keys_only, false, "print keys without their values");
DEFINE_uint64(kv_since, 0, "start with the changes after this version; 0: new changes only");
DEFINE_string(kv_ttl, "60s", "time to live of the lease unless it is renewed; 0s revokes the lease");
DEFINE_bool(kv_force, false, "change a table of S3 or the etcd gateway, which can destroy objects and etcd keys");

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

// An empty value and version 0 are conditions too, so the flag's value cannot tell whether it was given.
bool is_flag_given(std::string_view flag) {
    return flag_source(flag) != "default";
}

void add_conditions(const std::string& key, pb::ChangeRows* changes) {
    if (FLAGS_kv_if_absent) changes->add_conditions()->set_version(0);
    if (is_flag_given("if_version")) changes->add_conditions()->set_version(FLAGS_kv_if_version);
    if (is_flag_given("if")) changes->add_conditions()->set_value(FLAGS_kv_if);
    for (pb::ChangeRows::Condition& condition : *changes->mutable_conditions()) condition.set_key(key);
}

// A missing table or lease is reported against the table; any other failure against `subject`.
void report_failure(std::string_view table, std::string_view subject, const ClientStatus& status, FsErrors& errors) {
    if (status.code != pb::STATUS_ENOENT) return errors.say(subject, status);
    // Without a more specific message, the server sends the errno text, which speaks of files.
    const bool is_generic = status.message.empty() || status.message == std::strerror(ENOENT);
    errors.say(str_cat("table ", table), is_generic ? "the table does not exist" : status.message);
}

// The server checks conditions in the order of add_conditions() and returns the row that failed one.
std::string condition_failure(const pb::RowsChanged& result) {
    const uint64_t version = result.found().version();
    if (FLAGS_kv_if_absent && result.has_found()) {
        return str_cat("expected no key (--if-absent), but it exists at version ", version);
    }
    const std::string actual = result.has_found() ? str_cat("found version ", version) : "found no such key";
    if (is_flag_given("if_version") && FLAGS_kv_if_version != version) {
        return str_cat("expected version ", FLAGS_kv_if_version, ", ", actual);
    }
    return str_cat("expected the value given by --if, ", actual, result.has_found() ? " with a different value" : "");
}

// Nothing, or why it was not done.
void report(const std::string& key, const Result<pb::RowsChanged>& result, FsErrors& errors) {
    if (!result.ok()) return report_failure(FLAGS_kv_table, key, result.status(), errors);
    if (!result->refused()) return;
    errors.say(key, str_cat("compare-and-swap failed: ", condition_failure(*result)));
}

// The first change makes the table: nobody has to plan for a few settings.
Result<pb::RowsChanged> change(KvTable& table, const pb::ChangeRows& changes) {
    Result<pb::RowsChanged> result = table.change(changes);
    if (result.code() != pb::STATUS_ENOENT) return result;
    const ClientStatus made = table.make();
    if (!made.ok() && made.code != pb::STATUS_EEXIST) return made;
    return table.change(changes);
}

// Reports why not.
bool may_change(const std::string& table, FsErrors& errors) {
    const ClientStatus status = FLAGS_kv_force ? ClientStatus() : check_is_user_table(table);
    if (!status.ok()) errors.say(str_cat("table ", table), status);
    return status.ok();
}

ClientOptions kv_client_options(bool changes_service_storage) {
    ClientOptions options = fs_client_options();
    options.changes_service_storage = changes_service_storage;
    return options;
}

CommandSpec kv_spec(FsSpec spec) {
    spec.flags.push_back("table=kv_table");
    return command_spec(spec);
}

// Like run_fs(), for commands that take --force or whose arguments range_of() reads.
int run_kv(int argc, char** argv, const CommandSpec& spec, const FsWork& work) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (FLAGS_kv_prefix && parsed.positionals.size() > 1)
        return usage_error(spec, "--prefix cannot be combined with END");
    Client client(kv_client_options(FLAGS_kv_force || FLAGS_kv_table == keyspace::kKeysTable));
    FsErrors errors;
    work(client, parsed.positionals, errors);
    return errors.exit_status();
}

int kv_put(int argc, char** argv) {
    const CommandSpec spec = kv_spec(
        {.name = "kv put",
         .summary = "Set the value of a key, optionally with compare-and-swap.",
         .usage = "sandstore kv put [--table=NAME] [--if=VALUE|--if-absent|--if-version=N] [--lease=ID] KEY VALUE",
         .flags = {"if=kv_if", "if_absent=kv_if_absent", "if_version=kv_if_version", "lease=kv_lease",
                   "force=kv_force"},
         .positionals_min = 2,
         .positionals_max = 2,
         .positionals_name = "KEY VALUE",
         .notes = "If a condition is not met, nothing is changed and the exit status is 1.\n"});
    return run_kv(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        if (!may_change(FLAGS_kv_table, errors)) return;
        KvTable table(client, FLAGS_kv_table);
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
                                      .summary = "Print the value of a key.",
                                      .usage = "sandstore kv get [--table=NAME] [--with-version] KEY",
                                      .flags = {"with_version=kv_with_version"},
                                      .positionals_min = 1,
                                      .positionals_max = 1,
                                      .positionals_name = "KEY"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        KvTable table(client, FLAGS_kv_table);
        const Result<std::optional<pb::TableRow>> row = table.get(words[0]);
        if (!row.ok()) return report_failure(FLAGS_kv_table, words[0], row.status(), errors);
        if (!row->has_value()) return errors.say(words[0], str_cat("no such key in table ", FLAGS_kv_table));
        if (FLAGS_kv_with_version) std::printf("%" PRIu64 " ", (*row)->version());
        std::printf("%s\n", shown((*row)->value()).c_str());
    });
}

int kv_delete(int argc, char** argv) {
    const CommandSpec spec =
        kv_spec({.name = "kv del",
                 .summary = "Delete a key or a range of keys.",
                 .usage = "sandstore kv del [--table=NAME] [--prefix] [--if=VALUE|--if-version=N] KEY [END]",
                 .flags = {"prefix=kv_prefix", "if=kv_if", "if_version=kv_if_version", "force=kv_force"},
                 .positionals_min = 1,
                 .positionals_max = 2,
                 .positionals_name = "KEY [END]",
                 .notes = "With END, deletes the keys from KEY up to but excluding END. A large range is deleted in "
                          "batches of 1000 rows.\n"
                          "A condition applies to KEY and is checked with the first batch. If it is not met, nothing "
                          "is deleted and the exit\n"
                          "status is 1.\n"});
    return run_kv(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        if (!may_change(FLAGS_kv_table, errors)) return;
        KvTable table(client, FLAGS_kv_table);
        const pb::KeyRange range = range_of(words);
        pb::KeyRange rest = range;
        for (bool is_first = true;; is_first = false) {
            const Result<pb::KeyRange> here = table.first_part(rest);
            const Result<pb::RowsRead> found = here.ok() ? table.read(*here, 1000, true) : here.status();
            if (!found.ok()) return report_failure(FLAGS_kv_table, words[0], found.status(), errors);
            pb::ChangeRows changes;
            if (is_first) add_conditions(words[0], &changes);  // That batch deletes KEY itself.
            pb::KeyRange* removed = changes.add_changes()->mutable_remove();
            *removed = *here;
            if (found->more()) removed->set_to(found->rows().rbegin()->key() + '\0');
            rest.set_from(removed->to());
            if (!found->rows().empty() || !changes.conditions().empty()) {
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
                                      .summary = "List keys and values in key order, each on its own line.",
                                      .usage = "sandstore kv list [--table=NAME] [--prefix] [--keys-only] [KEY [END]]",
                                      .flags = {"prefix=kv_prefix", "keys_only=kv_keys_only"},
                                      .positionals_max = 2,
                                      .positionals_name = "[KEY [END]]"});
    return run_kv(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        KvTable table(client, FLAGS_kv_table);
        pb::KeyRange range = range_of(words);
        while (true) {
            const Result<pb::RowsRead> found = table.read(range, 0, FLAGS_kv_keys_only);
            if (!found.ok()) return report_failure(FLAGS_kv_table, FLAGS_kv_table, found.status(), errors);
            for (const pb::TableRow& row : found->rows()) print_row(row);
            if (!found->more()) return;
            range.set_from(found->rows().rbegin()->key() + '\0');
        }
    });
}

int kv_watch(int argc, char** argv) {
    const CommandSpec spec =
        kv_spec({.name = "kv watch",
                 .summary = "Print changes to keys as they happen, until interrupted.",
                 .usage = "sandstore kv watch [--table=NAME] [--prefix] [--since=VERSION] [KEY [END]]",
                 .flags = {"prefix=kv_prefix", "since=kv_since"},
                 .positionals_max = 2,
                 .positionals_name = "[KEY [END]]",
                 .notes = "Each line has the version, PUT or DELETE, the key and the value.\n"
                          "The watch ends with exit status 1 if it has missed changes, if the table is dropped, or if "
                          "a range does not\n"
                          "respond for --timeout.\n"});
    return run_kv(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        if (FLAGS_kv_table == keyspace::kKeysTable)
            return errors.say(FLAGS_kv_table, "use `etcdctl watch` for etcd keys");
        Table table(client, FLAGS_kv_table);
        TableWatch watch(table, range_of(words), FLAGS_kv_since);
        while (true) {
            const Result<pb::RowChanges> changes = watch.next(kWatchUs);
            if (!changes.ok()) return report_failure(FLAGS_kv_table, FLAGS_kv_table, changes.status(), errors);
            if (changes->lost()) {
                return errors.say(
                    FLAGS_kv_table,
                    "the requested changes are no longer in the watch history: they are too old, or the table was "
                    "recreated, restored, recovered or merged; list the rows and start a new watch");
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
    const CommandSpec spec = kv_spec({.name = "kv lease",
                                      .summary = "Create, renew or revoke a lease, and print its ID.",
                                      .usage = "sandstore kv lease [--table=NAME] [--ttl=60s] [ID]",
                                      .flags = {"ttl=kv_ttl", "force=kv_force"},
                                      .positionals_max = 1,
                                      .positionals_name = "[ID]",
                                      .notes = "Without ID, creates a lease. With ID, renews that lease, or revokes it "
                                               "if --ttl=0s. Rows written with --lease=ID\n"
                                               "are deleted when the lease expires or is revoked.\n"});
    return run_kv(argc, argv, spec, [](Client& client, const std::vector<std::string>& words, FsErrors& errors) {
        if (!may_change(FLAGS_kv_table, errors)) return;
        if (FLAGS_kv_table == keyspace::kKeysTable)
            return errors.say(FLAGS_kv_table, "use `etcdctl lease` for etcd keys");
        Table table(client, FLAGS_kv_table);
        const std::optional<uint64_t> lifetime_us = parse_duration_us(FLAGS_kv_ttl);
        if (!lifetime_us) return errors.say("--ttl", "expected a duration such as 60s");
        const uint64_t id = words.empty() ? 0 : std::strtoull(words[0].c_str(), nullptr, 10);
        if (!words.empty() && (id == 0 || words[0].find_first_not_of("0123456789") != std::string::npos))
            return errors.say(words[0], "expected a numeric lease ID");
        Result<uint64_t> lease = table.lease(id, *lifetime_us);
        if (lease.code() == pb::STATUS_ENOENT && id == 0 && table.make().ok()) lease = table.lease(id, *lifetime_us);
        if (!lease.ok()) return errors.say(words.empty() ? FLAGS_kv_table : words[0], table_error_text(lease.status()));
        std::printf("%" PRIu64 "\n", *lease);
    });
}

int kv_tables(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "kv tables",
                                           .summary = "List the key-value tables and the nodes that store them.",
                                           .usage = "sandstore kv tables"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>&, FsErrors& errors) {
        const Result<std::vector<pb::Group>> groups = Table::list(client);
        if (!groups.ok()) return errors.say("tables", groups.status());
        for (const pb::Group& group : *groups) {
            if (group.gone_at_us() != 0) continue;  // It has no keys any more.
            if (is_search_table(group.name())) continue;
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
    const CommandSpec spec =
        command_spec({.name = "kv drop",
                      .summary = "Delete tables and all their rows.",
                      .usage = "sandstore kv drop [--force] TABLE...",
                      .flags = {"force=kv_force"},
                      .positionals_min = 1,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "TABLE",
                      .notes = "Dropping a table of S3 or the etcd gateway requires --force, unless "
                               "the table is empty and belongs to no bucket.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    Client client(kv_client_options(true));
    FsErrors errors;
    for (const std::string& name : parsed.positionals) {
        ClientStatus status = FLAGS_kv_force ? ClientStatus() : check_may_drop(fs_client_options(), name);
        if (status.ok()) status = Table(client, name).remove();
        if (!status.ok()) report_failure(name, name, status, errors);
    }
    return errors.exit_status();
}

constexpr Command kCommands[] = {
    {"get", kv_get, "print the value of a key", "get KEY"},
    {"put", kv_put, "set a value, optionally with compare-and-swap", "put [--if=VALUE] KEY VALUE"},
    {"del", kv_delete, "delete a key or a range of keys", "del [--prefix] KEY [END]"},
    {"list", kv_list, "list keys and values in key order", "list [--prefix] [KEY [END]]"},
    {"watch", kv_watch, "print changes as they happen", "watch [--prefix] [--since=VERSION] [KEY [END]]"},
    {"lease", kv_lease, "create, renew or revoke a lease", "lease [--ttl=60s] [ID]"},
    {"tables", kv_tables, "list the tables", "tables"},
    {"drop", kv_drop, "delete a table and all its rows", "drop TABLE"},
};

}  // namespace

int kv_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {
        "kv", "read and write key-value tables.", "[flags]",
        "These commands connect to any node; see --servers (SANDSTORE_SERVERS, SANDSTORE_ADDR) and --timeout. Without\n"
        "--table they use the table `default`. The first write creates a table. Run `sandstore kv COMMAND --help` for\n"
        "details."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
