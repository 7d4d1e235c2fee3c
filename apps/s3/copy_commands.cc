// cp, mv, sync, rm and migrate: which entries are concerned, and then each of them. One that fails stops no other.
#include <gflags/gflags.h>
#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <filesystem>
#include <mutex>
#include <set>
#include <utility>

#include "apps/common/remote_path.h"
#include "apps/fs/address_commands.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/selection_flags.h"
#include "apps/s3/overlap.h"
#include "apps/s3/s3_commands.h"
#include "apps/s3/transfer.h"
#include "apps/s3/verify.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

DEFINE_bool(dryrun, false, "the same as --dry-run");
DEFINE_bool(trust_times, false,
            "skip a file of the same size whose time shows no change, without comparing its content; can miss changes");
DEFINE_string(content_type, "", "Content-Type of new objects; empty: guess from the file extension");
DEFINE_uint32(parallel, 8, "number of concurrent requests");
DEFINE_string(migrate_from, "", "source: s3://BUCKET[/PREFIX]");
DEFINE_string(migrate_to, "",
              "destination at --endpoint-url: s3://BUCKET[/PREFIX]; the bucket is created if necessary");
DEFINE_string(from_endpoint_url, "", "endpoint URL of the source; empty: same as the destination");
DEFINE_string(from_region, "", "region of the source; empty: same as the destination");
DEFINE_string(from_access_key, "", "access key ID for the source; empty: same as the destination");
DEFINE_string(from_secret_key, "", "secret key for the source; prefer the environment variable");
DEFINE_string(from_session_token, "", "session token for the source, with temporary credentials");
DEFINE_bool(overwrite, false, "also replace objects that differ and are newer at the destination");
DEFINE_bool(read_back, false, "compare the full content even if the ETags match");

namespace sandstore::s3 {
namespace {

const FlagRule kParallelRule("parallel", number_between(1, 64));

bool is_dry_run() {
    return FLAGS_dryrun || FLAGS_sync_dry_run;
}

// The commands that have the AWS CLI's spelling of this flag also have its filters, and its silence about empty
// sources.
bool follows_aws_cli() {
    return command_takes_flag("dryrun");
}

// Of one entry. It gives the line to print, if any.
using Step = std::function<std::string(const std::string& name, const TransferOptions& options)>;

// Short ones side by side; then the long ones in turn, with their parts side by side.
void for_each(const Entries& entries, const Step& step) {
    std::vector<const std::string*> small, large;
    uint64_t total = 0, done = 0, failures = 0;
    for (const auto& [name, entry] : entries) {
        (entry.size > kPartBytes || entries.size() == 1 ? large : small).push_back(&name);
        total += entry.size;
    }
    std::mutex mutex;
    ProgressBar bar(str_cat(entries.size(), entries.size() == 1 ? " object" : " objects"), total);
    TransferOptions options;
    if (!FLAGS_content_type.empty()) options.headers["content-type"] = FLAGS_content_type;
    options.progress = [&](uint64_t bytes) {
        const std::lock_guard lock(mutex);
        if (!FLAGS_quiet) bar.update(done += bytes);
    };
    const auto say = [&](FILE* stream, const std::string& line) {
        const std::lock_guard lock(mutex);
        if (isatty(STDERR_FILENO) != 0) std::fputs("\r\033[K", stderr);  // The bar comes again below it.
        std::fprintf(stream, "%s\n", one_line(line).c_str());
        failures += stream == stderr;
    };
    const auto run = [&](const std::string& name) {
        try {
            const std::string line = step(name, options);
            if (!line.empty() && !FLAGS_quiet) say(stdout, is_dry_run() ? "(dryrun) " + line : line);
        } catch (const std::runtime_error& why) {
            const auto* refused = dynamic_cast<const Refused*>(&why);
            if (refused != nullptr && refused->code == 0) throw;  // All others would fail too, and slowly.
            say(stderr, str_cat("failed: ", name, ": ", why.what()));
        }
    };
    stop_transfers_on_signals();
    in_parallel(small.size(), FLAGS_parallel, [&](size_t i) { run(*small[i]); });
    options.threads = FLAGS_parallel;
    in_parallel(large.size(), 1, [&](size_t i) { run(*large[i]); });
    if (failures != 0) throw std::runtime_error(str_cat(failures, " of ", entries.size(), " failed"));
}

// `markers`: also the empty objects that stand for directories.
Entries chosen_of(Entries entries, bool markers) {
    const PathFilter filter = filter_from_flags(!follows_aws_cli());
    std::erase_if(entries, [&](const auto& entry) {
        const bool is_marker = entry.second.size == 0 && (entry.first.empty() || entry.first.ends_with('/'));
        return (is_marker && !markers) || filter.skips(entry.first);
    });
    return entries;
}

// A directory bucket omits unreadable directories from a recursive listing. Only their parents' listings show them.
void demand_readable_tree(const Place& top) {
    const PathFilter filter = filter_from_flags(!follows_aws_cli());
    std::mutex mutex;
    std::vector<std::string> next_level = {top.path};
    std::atomic<bool> is_complete = true;
    const auto add = [&](const std::string& key, const Entry& entry) {
        if (!entry.is_prefix || filter.prunes(key.substr(top.path.size()))) return;
        const std::lock_guard lock(mutex);
        next_level.push_back(key);
    };
    while (!next_level.empty()) {
        const std::vector<std::string> level = std::exchange(next_level, {});
        in_parallel(level.size(), FLAGS_parallel, [&](size_t i) {
            const Place directory{top.endpoint, top.bucket, level[i]};
            try {
                directory.list(false, add);
            } catch (const Refused& refused) {
                if (refused.code != kAccessDenied.http) throw;
                is_complete = false;
                const std::string line = str_cat("failed: cannot list ", directory.text(), ": ", refused.what());
                std::fprintf(stderr, "%s\n", one_line(line).c_str());
            }
        });
    }
    if (!is_complete) throw std::runtime_error("unreadable directories were not copied; use --exclude to skip them");
}

void demand_no_filter() {
    if (!filter_from_flags().is_empty()) throw std::invalid_argument("--exclude needs --recursive");
}

// Returns true if the destination has what the source has now.
bool is_verified(const Place& from, const Place& to, const Transferred& done, size_t threads) {
    const Entry copy{.size = done.source.size, .etag = done.etag};
    return have_same_content(from, done.source, to, copy, threads);
}

std::string copy_one(const Place& from, const Place& to, bool moves, TransferOptions options) {
    options.durable = moves;
    for (const Place* end : {&from, &to}) {
        if (!moves || end->endpoint != nullptr) continue;
        const std::filesystem::file_status found = std::filesystem::symlink_status(end->path);
        if (exists(found) && !is_regular_file(found))
            throw std::runtime_error("mv supports only regular files as source or destination");
    }
    if (!is_dry_run()) {
        const Transferred done = transfer(from, to, options);
        if (moves && !is_verified(from, to, done, options.threads))
            throw std::runtime_error("the copy differs from its source, so the source was not deleted");
        if (moves) from.remove(&done.source);
        if (!moves && from.endpoint == nullptr && from.has_changed(done.source))
            throw std::runtime_error("the source changed during the upload; the object has its earlier content");
    }
    const char* verb = moves                      ? "move"
                       : from.endpoint == nullptr ? "upload"
                       : to.endpoint == nullptr   ? "download"
                                                  : "copy";
    return to.is_stream() || from.is_stream() ? "" : str_cat(verb, ": ", from.text(), " to ", to.text());
}

std::string remove_one(const Place& place) {
    if (!is_dry_run()) place.remove();
    return "delete: " + place.text();
}

void remove_each(const Place& directory, Entries entries) {
    for (auto& [name, entry] : entries) entry.size = 0;
    for_each(entries,
             [&](const std::string& name, const TransferOptions&) { return remove_one(directory.below(name)); });
}

struct Ends {
    Ends(Place source, Place target, bool are_directories)
        : from(are_directories ? source.as_directory() : source), to(are_directories ? target.as_directory() : target) {
        if (from.endpoint == nullptr && to.endpoint == nullptr)
            throw std::invalid_argument("the source or the destination must start with s3://");
        if (are_directories && from.overlaps(to)) throw std::invalid_argument("the source and the destination overlap");
    }
    Ends(Endpoint& endpoint, const Arguments& given, bool are_directories)
        : Ends(Place::parse(given[0], &endpoint), Place::parse(given[1], &endpoint), are_directories) {}

    // S3 does not say which directory a bucket serves, so an overlap cannot be ruled out.
    void check_safe_to_delete() const {
        const auto has_files = [](const Place& end) { return end.endpoint == nullptr || end.serves_directory(); };
        if (is_outside_clusters(from) || is_outside_clusters(to) || from.bucket == to.bucket) return;
        try {
            if (!has_files(from) || !has_files(to)) return;
        } catch (const Refused& refused) {
            // Moving objects between buckets does not require the permission to list them.
            if (from.cluster || to.cluster || refused.code != kAccessDenied.http) throw;
            return;
        }
        throw std::invalid_argument(
            "the source and the destination may be the same files, through a directory bucket; "
            "name both as :/PATH with `sandstore sync` or `sandstore fs mv`");
    }

    Entries entries_to_copy(bool markers, bool* is_directory_bucket) const {
        Entries entries = from.walk(is_directory_bucket);
        check_source_is_not_overwritten(from, entries, filter_from_flags(!follows_aws_cli()), to, FLAGS_parallel);
        return chosen_of(std::move(entries), markers);
    }

    void copy(const Entries& entries, bool moves) const {
        for_each(entries, [&](const std::string& name, TransferOptions options) {
            options.replaces = true;
            return copy_one(from.below(name), to.below(name), moves, options);
        });
    }

    Place from;
    Place to;
};

// As with cp(1) and rm(1), -r also accepts a single file or object, and fails if there is nothing.
bool means_tree(const Place& place) {
    if (!FLAGS_recursive && follows_aws_cli()) demand_no_filter();
    return FLAGS_recursive && (follows_aws_cli() || place.path.ends_with('/') || place.is_directory());
}

void copy(bool moves, Endpoint& endpoint, const Arguments& given) {
    const bool is_tree = means_tree(Place::parse(given[0], &endpoint));
    Ends ends(endpoint, given, is_tree);
    // A file on a mount that is moved onto itself counts as changed, so it is not deleted.
    if (moves && !ends.from.is_local() && !ends.to.is_local()) ends.check_safe_to_delete();
    if (is_tree) {
        bool is_directory_bucket = false;
        ends.copy(ends.entries_to_copy(false, &is_directory_bucket), moves);
        if (is_directory_bucket) demand_readable_tree(ends.from);
        return;
    }
    if (filter_from_flags().skips(base_name(ends.from.path))) return;
    const Place& from = ends.from;
    Place& to = ends.to;
    const bool is_into = to.path.empty() || to.path.ends_with('/') || (to.endpoint == nullptr && to.is_directory());
    if (from.path.empty() || from.path.ends_with('/')) throw std::invalid_argument("a directory needs --recursive");
    if (is_into && from.is_stream()) throw std::invalid_argument("copying from standard input needs a destination key");
    if (is_into) to = to.below(from.path.substr(from.path.rfind('/') + 1));
    if (moves && (from.text() == to.text() || from.is_stream() || to.is_stream()))
        throw std::invalid_argument("cannot move an object onto itself, or from or to -");
    Entries one;
    try {
        one[from.text()] = from.look();
    } catch (const std::runtime_error& why) {
        throw std::runtime_error(str_cat(from.text(), ": ", why.what()));
    }
    for_each(one,
             [&](const std::string&, const TransferOptions& options) { return copy_one(from, to, moves, options); });
}

// S3 gives times in whole seconds, so within the same second only the content can decide.
bool times_show_no_change(const Ends& ends, const Entry& source, const Entry& target) {
    const uint64_t changed = whole_seconds(source.modified_us);
    if (changed == 0) return false;
    // A download gives the file its object's time.
    return ends.to.endpoint == nullptr ? changed == target.modified_us : changed < whole_seconds(target.modified_us);
}

bool is_current(const Ends& ends, const std::string& name, const Entry& source, const Entry& target) {
    if (source.size != target.size || source.is_prefix || target.is_prefix) return false;
    if (FLAGS_trust_times && times_show_no_change(ends, source, target)) return true;
    try {
        return have_same_content(ends.from.below(name), source, ends.to.below(name), target, 1);
    } catch (const Refused& refused) {
        if (refused.code == 0) throw;
    } catch (const std::runtime_error&) {  // The copy will report it.
    }
    return false;
}

// Removes from `wanted` what is up to date, and from `there` all that the source has.
void subtract_current(const Ends& ends, Entries* wanted, Entries* there) {
    std::vector<Entries::node_type> in_both;
    for (const auto& [name, entry] : *wanted) {
        if (Entries::node_type found = there->extract(name)) in_both.push_back(std::move(found));
    }
    std::vector<char> are_current(in_both.size());
    in_parallel(in_both.size(), FLAGS_parallel, [&](size_t i) {
        are_current[i] = is_current(ends, in_both[i].key(), wanted->at(in_both[i].key()), in_both[i].mapped()) ? 1 : 0;
    });
    for (size_t i = 0; i < in_both.size(); ++i) {
        if (are_current[i] != 0) wanted->erase(in_both[i].key());
    }
}

// A directory bucket's listing omits the content of unreadable directories, so the `missing` files may exist.
void demand_readable_parents(const Place& source, const Entries& missing) {
    if (source.endpoint == nullptr) return;
    std::set<std::string> distinct;
    for (const auto& [name, entry] : missing) {
        for (size_t slash = name.find('/'); slash != std::string::npos; slash = name.find('/', slash + 1))
            distinct.insert(name.substr(0, slash + 1));
    }
    if (distinct.empty() || !source.lists_files()) return;
    const std::vector<std::string> parents(distinct.begin(), distinct.end());
    in_parallel(parents.size(), FLAGS_parallel, [&](size_t i) {
        const Place parent = source.below(parents[i]);
        try {
            parent.lists_files();
        } catch (const Refused& refused) {
            throw std::runtime_error(one_line(
                str_cat("cannot list ", parent.text(), ", so nothing was deleted (see --exclude): ", refused.what())));
        }
    });
}

void sync(Endpoint& endpoint, const Arguments& given) {
    const Ends ends(endpoint, given, true);
    if (FLAGS_sync_delete) ends.check_safe_to_delete();
    bool is_directory_bucket = false;
    Entries wanted = ends.entries_to_copy(false, &is_directory_bucket);
    Entries there =
        ends.to.endpoint != nullptr || ends.to.is_directory() ? chosen_of(ends.to.walk(), false) : Entries();
    if (FLAGS_sync_delete && wanted.empty() && !there.empty())
        throw std::runtime_error(
            "the source is empty, so --delete would delete everything in the destination; use `rm` if you intend that");
    subtract_current(ends, &wanted, &there);
    ends.copy(wanted, false);
    if (is_directory_bucket) demand_readable_tree(ends.from);
    std::erase_if(there, [](const auto& entry) { return entry.second.is_prefix; });
    if (!FLAGS_sync_delete) return;
    demand_readable_parents(ends.from, there);
    remove_each(ends.to, std::move(there));
}

void remove_objects(Endpoint& endpoint, const Arguments& given) {
    if (const Place top = remote_place(given[0], endpoint); means_tree(top)) return remove_all(top.as_directory());
    const Place place = object_place(given[0], endpoint);
    if (filter_from_flags().skips(base_name(place.path))) return;
    if (!follows_aws_cli() && !place.find()) {
        if (place.is_directory()) throw std::runtime_error(place.text() + " is a directory; use -r");
        if (flag_value("force") == "true") return;
        throw std::runtime_error(place.text() + ": no such object");
    }
    remove_each({&endpoint, place.bucket, ""}, {{place.path, {}}});
}

void list_address(Endpoint& endpoint, const std::string& address) {
    if (address == "s3://") {
        const Element all = endpoint.call("", "", {}).xml("ListAllMyBucketsResult");
        for (const Element* bucket : all["Buckets"].all("Bucket")) {
            const std::string name = (*bucket)["Name"].text + "/";
            if (!filter_from_flags().skips(name)) print_listed(name, 0, 0);
        }
        return;
    }
    const Place place = remote_place(address, endpoint);
    if (!place.is_directory()) {
        const std::optional<Entry> object = place.find();
        if (!object) throw std::runtime_error(address + ": no such object or prefix");
        return print_listed(address, object->size, object->modified_us);
    }
    const Place directory = place.as_directory();
    const PathFilter filter = filter_from_flags();
    directory.list(FLAGS_recursive, [&](const std::string& key, const Entry& entry) {
        if (is_interrupted()) throw std::runtime_error("interrupted");
        const std::string name = key.substr(directory.path.size());
        if (!name.empty() && !filter.skips(name)) print_listed(name, entry.size, entry.modified_us);
    });
}

// --- migrate

Endpoint::Options source_from_flags() {
    Endpoint::Options options = endpoint_from_flags();
    if (FLAGS_from_access_key.empty() != FLAGS_from_secret_key.empty())
        throw std::invalid_argument("--from-access-key and --from-secret-key must be set together");
    if (!FLAGS_from_endpoint_url.empty()) options.url = FLAGS_from_endpoint_url;
    if (!FLAGS_from_endpoint_url.empty()) options.is_direct = false;
    if (!FLAGS_from_region.empty()) options.who.region = FLAGS_from_region;
    if (!FLAGS_from_endpoint_url.empty()) options.session_token = FLAGS_from_session_token;
    if (FLAGS_from_access_key.empty()) return options;
    return {options.url,
            {FLAGS_from_access_key, FLAGS_from_secret_key, options.who.region},
            FLAGS_from_session_token,
            options.ca_file};
}

Entries prepare_target(const Place& to) {
    try {
        return to.walk();
    } catch (const Refused& refused) {
        if (refused.code != 404) throw;
    }
    if (!is_dry_run()) make_bucket(to);
    return {};
}

// The two buckets are all the state that it has: so it goes on wherever it was stopped.
void migrate(Endpoint& target, const Arguments&) {
    Endpoint source(source_from_flags());
    const Ends ends(remote_place(FLAGS_migrate_from, source), remote_place(FLAGS_migrate_to, target), true);
    bool is_directory_bucket = false;
    Entries wanted = ends.entries_to_copy(true, &is_directory_bucket);
    if (ends.to.path.empty() && wanted.contains("") && wanted[""].size == 0) wanted.erase("");
    const Entries there = prepare_target(ends.to);
    std::atomic<uint64_t> copied = 0, bytes = 0;
    for_each(wanted, [&](const std::string& name, const TransferOptions& options) -> std::string {
        const Place from = ends.from.below(name), to = ends.to.below(name);
        const auto are_same = [&](const std::string& etag, const std::string& other) {
            const std::optional<HashEtag> hash = HashEtag::parse(etag);
            return (hash && hash == HashEtag::parse(other) && !FLAGS_read_back) ||
                   have_same_bytes(from, to, options.threads);
        };
        const Entry& entry = wanted.at(name);
        const auto found = there.find(name);
        if (found != there.end() && found->second.size == entry.size && are_same(entry.etag, found->second.etag)) {
            options.progress(entry.size);
            return "";
        }
        if (found != there.end() && found->second.modified_us >= entry.modified_us && !FLAGS_overwrite) {
            throw std::runtime_error(
                "the destination has a different object that is not older; use --overwrite to replace it");
        }
        if (!is_dry_run()) {
            const Transferred done = transfer(from, to, options);
            if (!are_same(done.source.etag, done.etag)) throw std::runtime_error("the copy differs from its source");
        }
        ++copied;
        bytes += entry.size;
        return str_cat("copy: ", from.text(), " to ", to.text());
    });
    if (is_directory_bucket) demand_readable_tree(ends.from);
    std::puts(str_cat(copied.load(), " objects (", format_bytes(bytes),
                      is_dry_run() ? ") would be copied, " : ") copied and verified, ", wanted.size() - copied,
                      " already present")
                  .c_str());
}

int run_filtered(CommandSpec spec, int argc, char** argv,
                 const std::function<void(Endpoint&, const Arguments&)>& work) {
    if (const std::string problem = problem_with_filters(argc, argv); !problem.empty())
        return usage_error(spec, problem);
    spec.groups.push_back(
        {"Filters and options", {"exclude", "include", "dry_run=sync_dry_run", "dryrun", "quiet", "parallel"}});
    if (spec.positionals_max != 0) add_selection_flags(&spec);
    return run_command(std::move(spec), argc, argv, work);
}

CommandSpec copy_spec_of(std::string_view name, std::string_view summary, std::string_view usage,
                         std::string_view flag) {
    return {.name = name,
            .summary = summary,
            .usage = usage,
            .groups = {{"Options", {flag, "content_type"}}},
            .positionals_min = 2,
            .positionals_max = 2,
            .positionals_name = "FROM TO"};
}

}  // namespace

int copy_command(int argc, char** argv) {
    return run_filtered(
        copy_spec_of("s3 cp", "Copy files and objects. FROM and TO are s3://BUCKET/KEY, a local path, or - for a pipe.",
                     "sandstore s3 cp FROM TO [flags]", "recursive"),
        argc, argv, std::bind_front(copy, false));
}

int move_command(int argc, char** argv) {
    return run_filtered(
        copy_spec_of("s3 mv", "Move files and objects: copy, verify, then delete the source unless it has changed.",
                     "sandstore s3 mv FROM TO [flags]", "recursive"),
        argc, argv, std::bind_front(copy, true));
}

int sync_command(int argc, char** argv) {
    CommandSpec spec = copy_spec_of("s3 sync", "Copy files and objects that are missing or differ in content.",
                                    "sandstore s3 sync FROM TO [flags]", "delete=sync_delete");
    spec.groups.push_back({"Comparison", {"trust_times"}});
    return run_filtered(std::move(spec), argc, argv, sync);
}

void remove_all(const Place& directory) {
    remove_each(directory, chosen_of(directory.walk(), true));
}

int remove_command(int argc, char** argv) {
    const CommandSpec spec{.name = "s3 rm",
                           .summary = "Delete objects.",
                           .usage = "sandstore s3 rm s3://BUCKET/KEY [flags]",
                           .groups = {{"Options", {"recursive"}}},
                           .positionals_min = 1,
                           .positionals_max = 1,
                           .positionals_name = "s3://BUCKET/KEY"};
    return run_filtered(spec, argc, argv, remove_objects);
}

void run_on_buckets(std::string_view command, const Arguments& addresses) {
    signal(SIGPIPE, SIG_IGN);
    Endpoint endpoint(endpoint_from_flags(has_cluster_path(addresses)));
    if (command == "cp") return copy(false, endpoint, addresses);
    if (command == "sync") return sync(endpoint, addresses);
    command == "rm" ? remove_objects(endpoint, addresses) : list_address(endpoint, addresses[0]);
}

}  // namespace sandstore::s3

int sandstore::migrate_command(int argc, char** argv) {
    const CommandSpec spec{
        .name = "migrate",
        .summary =
            "Copy the current objects of a bucket between S3 services, with metadata and tags, and verify each. Run it "
            "again to resume. No object is deleted.",
        .usage = "sandstore migrate --from s3://BUCKET --to s3://BUCKET [--from-endpoint-url URL] [flags]",
        .groups = {{"What", {"from=migrate_from", "to=migrate_to", "read_back", "overwrite"}},
                   {"Source",
                    {"from_endpoint_url", "from_region", "from_access_key", "from_secret_key", "from_session_token"}}},
        .required = {"from", "to"}};
    return s3::run_filtered(spec, argc, argv, s3::migrate);
}
