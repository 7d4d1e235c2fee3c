// cp, mv, sync, rm and migrate: which entries are concerned, and then each of them. One that fails stops no other.
#include <fnmatch.h>
#include <gflags/gflags.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <filesystem>

#include "apps/s3/s3_commands.h"
#include "apps/s3/transfer.h"
#include "apps/s3/verify.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"

DEFINE_bool(s3_recursive, false, "operate on everything below the prefix or directory");
DEFINE_bool(dryrun, false, "only show what would be done");
DEFINE_bool(quiet, false, "print only errors");
DEFINE_bool(s3_delete, false, "after copying, delete what exists only in the destination");
DEFINE_bool(trust_times, false,
            "skip a file of the same size whose time shows no change, without comparing its content; can miss changes");
DEFINE_string(exclude, "", "skip paths that match these patterns, comma separated: '*.tmp,logs/*'");
DEFINE_string(include, "", "do not skip paths that match these patterns, comma separated");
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
            if (!line.empty() && !FLAGS_quiet) say(stdout, FLAGS_dryrun ? "(dryrun) " + line : line);
        } catch (const std::runtime_error& why) {
            const auto* refused = dynamic_cast<const Refused*>(&why);
            if (refused != nullptr && refused->code == 0) throw;  // All others would fail too, and slowly.
            say(stderr, str_cat("failed: ", name, ": ", why.what()));
        }
    };
    stop_on_signals();
    in_parallel(small.size(), FLAGS_parallel, [&](size_t i) { run(*small[i]); });
    options.threads = FLAGS_parallel;
    in_parallel(large.size(), 1, [&](size_t i) { run(*large[i]); });
    if (failures != 0) throw std::runtime_error(str_cat(failures, " of ", entries.size(), " failed"));
}

// `markers`: also the empty objects that stand for directories.
Entries chosen_in(const Place& directory, bool markers) {
    Entries entries = directory.walk();
    std::erase_if(entries, [&](const auto& entry) {
        const auto matches = [&entry](std::string_view patterns) {
            std::vector<std::string_view> all = list_in(patterns, ",");
            if (all.size() > 1) all.push_back(patterns);  // The comma may be part of a name.
            return std::ranges::any_of(all, [&](std::string_view one) {
                return fnmatch(std::string(one).c_str(), entry.first.c_str(), 0) == 0;
            });
        };
        const bool is_marker = entry.second.size == 0 && (entry.first.empty() || entry.first.ends_with('/'));
        return (is_marker && !markers) || (matches(FLAGS_exclude) && !matches(FLAGS_include));
    });
    return entries;
}

void demand_no_filter() {
    if (!FLAGS_exclude.empty()) throw std::invalid_argument("--exclude needs --recursive");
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
    if (!FLAGS_dryrun) {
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
    if (!FLAGS_dryrun) place.remove();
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

    void copy(const Entries& entries, bool moves) const {
        for_each(entries, [&](const std::string& name, TransferOptions options) {
            options.replaces = true;
            return copy_one(from.below(name), to.below(name), moves, options);
        });
    }

    Place from;
    Place to;
};

void copy(bool moves, Endpoint& endpoint, const Arguments& given) {
    Ends ends(endpoint, given, FLAGS_s3_recursive);
    if (FLAGS_s3_recursive) return ends.copy(chosen_in(ends.from, false), moves);
    demand_no_filter();
    const Place& from = ends.from;
    Place& to = ends.to;
    const bool is_into =
        to.path.empty() || to.path.ends_with('/') || (to.endpoint == nullptr && std::filesystem::is_directory(to.path));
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

void sync(Endpoint& endpoint, const Arguments& given) {
    const Ends ends(endpoint, given, true);
    Entries wanted = chosen_in(ends.from, false);
    Entries there =
        ends.to.endpoint != nullptr || std::filesystem::exists(ends.to.path) ? chosen_in(ends.to, false) : Entries();
    if (FLAGS_s3_delete && wanted.empty() && !there.empty())
        throw std::runtime_error(
            "the source is empty, so --delete would delete everything in the destination; use `rm` if you intend that");
    subtract_current(ends, &wanted, &there);
    ends.copy(wanted, false);
    std::erase_if(there, [](const auto& entry) { return entry.second.is_prefix; });
    if (FLAGS_s3_delete) remove_each(ends.to, std::move(there));
}

// --- migrate

Endpoint::Options source_from_flags() {
    Endpoint::Options options = endpoint_from_flags();
    if (FLAGS_from_access_key.empty() != FLAGS_from_secret_key.empty())
        throw std::invalid_argument("--from-access-key and --from-secret-key must be set together");
    if (!FLAGS_from_endpoint_url.empty()) options.url = FLAGS_from_endpoint_url;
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
    if (!FLAGS_dryrun) make_bucket(to);
    return {};
}

// The two buckets are all the state that it has: so it goes on wherever it was stopped.
void migrate(Endpoint& target, const Arguments&) {
    Endpoint source(source_from_flags());
    const Ends ends(remote_place(FLAGS_migrate_from, source), remote_place(FLAGS_migrate_to, target), true);
    Entries wanted = chosen_in(ends.from, true);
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
        if (!FLAGS_dryrun) {
            const Transferred done = transfer(from, to, options);
            if (!are_same(done.source.etag, done.etag)) throw std::runtime_error("the copy differs from its source");
        }
        ++copied;
        bytes += entry.size;
        return str_cat("copy: ", from.text(), " to ", to.text());
    });
    std::puts(str_cat(copied.load(), " objects (", format_bytes(bytes),
                      FLAGS_dryrun ? ") would be copied, " : ") copied and verified, ", wanted.size() - copied,
                      " already present")
                  .c_str());
}

// With `aws s3` these add up; here the last one would win, and --delete take what the others were to spare.
int run_filtered(CommandSpec spec, int argc, char** argv,
                 const std::function<void(Endpoint&, const Arguments&)>& work) {
    std::vector<std::string_view> filters;
    for (const std::string_view given : std::span(argv, static_cast<size_t>(argc))) {
        const std::string_view name = given.substr(0, given.find('='));
        if (name == "--exclude" || name == "--include") filters.push_back(name);
    }
    if (std::ranges::adjacent_find(filters, std::greater_equal()) != filters.end()) {
        return usage_error(spec, "give --exclude once and then --include once, with commas between their patterns");
    }
    spec.groups.push_back({"Filters and options", {"exclude", "include", "dryrun", "quiet", "parallel"}});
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
                     "sandstore s3 cp FROM TO [flags]", "recursive=s3_recursive"),
        argc, argv, std::bind_front(copy, false));
}

int move_command(int argc, char** argv) {
    return run_filtered(
        copy_spec_of("s3 mv", "Move files and objects: copy, verify, then delete the source unless it has changed.",
                     "sandstore s3 mv FROM TO [flags]", "recursive=s3_recursive"),
        argc, argv, std::bind_front(copy, true));
}

int sync_command(int argc, char** argv) {
    CommandSpec spec = copy_spec_of("s3 sync", "Copy files and objects that are missing or differ in content.",
                                    "sandstore s3 sync FROM TO [flags]", "delete=s3_delete");
    spec.groups.push_back({"Comparison", {"trust_times"}});
    return run_filtered(std::move(spec), argc, argv, sync);
}

void remove_all(const Place& directory) {
    remove_each(directory, chosen_in(directory, true));
}

int remove_command(int argc, char** argv) {
    const CommandSpec spec{.name = "s3 rm",
                           .summary = "Delete objects.",
                           .usage = "sandstore s3 rm s3://BUCKET/KEY [flags]",
                           .groups = {{"Options", {"recursive=s3_recursive"}}},
                           .positionals_min = 1,
                           .positionals_max = 1,
                           .positionals_name = "s3://BUCKET/KEY"};
    return run_filtered(spec, argc, argv, [](Endpoint& endpoint, const Arguments& given) {
        if (FLAGS_s3_recursive) return remove_all(remote_place(given[0], endpoint).as_directory());
        demand_no_filter();
        const Place place = object_place(given[0], endpoint);
        remove_each({&endpoint, place.bucket, ""}, {{place.path, {}}});
    });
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
