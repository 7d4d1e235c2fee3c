// sandstore fs find, du.
#include <fnmatch.h>
#include <gflags/gflags.h>

#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <set>

#include "apps/common/remote_path.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_string(find_name, "", "match names against this shell pattern, such as *.log");
DEFINE_string(find_type, "", "match only regular files (f), directories (d) or symbolic links (l)");
DEFINE_string(find_size, "", "match files larger (+1M) or smaller (-4K) than this size, or of exactly this size");
DEFINE_string(find_newer, "", "match entries modified within this duration: 90s, 15m, 24h");
DEFINE_string(find_older, "", "match entries not modified within this duration");
DEFINE_bool(find_print0, false, "terminate each path with a NUL byte, for xargs -0");
DEFINE_bool(du_summarize, false, "print only the total for each argument");
DEFINE_bool(du_bytes, false, "print exact sizes in bytes");

namespace sandstore {

namespace {

constexpr size_t kFindDepthMax = 2048;  // A path of 4096 bytes has no more parts.
constexpr uint64_t kLongestUs = 100ull * 366 * 86'400 * 1'000'000;
const FlagRule kTypeRule("find_type", one_of({"", "f", "d", "l"}));

struct Wanted {
    int8_t size_order = 0;  // 1: larger than; -1: smaller than.
    std::optional<uint64_t> size;
    int64_t changed_after_us = INT64_MIN;
    int64_t changed_before_us = INT64_MAX;
};

uint64_t now_us() {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

// Empty, or what is wrong with the flags.
std::string read_wanted(Wanted* wanted) {
    // An unset shell variable must not widen the search: its results are often deleted.
    for (const auto& [flag, text] : {std::pair("name", FLAGS_find_name),
                                     {"type", FLAGS_find_type},
                                     {"size", FLAGS_find_size},
                                     {"newer", FLAGS_find_newer},
                                     {"older", FLAGS_find_older}}) {
        if (text.empty() && flag_source(flag) != "default") return str_cat("--", flag, " must not be empty");
    }
    if (std::string_view text = FLAGS_find_size; !text.empty()) {
        wanted->size_order = text.front() == '+' ? 1 : text.front() == '-' ? -1 : 0;
        if (wanted->size_order != 0) text.remove_prefix(1);
        wanted->size = parse_size(text);
        if (!wanted->size) return str_cat("bad --size \"", FLAGS_find_size, "\": expected +1M, -4K or 300");
    }
    for (const auto& [flag, text] : {std::pair("--newer", FLAGS_find_newer), {"--older", FLAGS_find_older}}) {
        if (text.empty()) continue;
        const std::optional<uint64_t> age = parse_duration_us(text);
        if (!age || *age > kLongestUs) return str_cat("bad ", flag, " \"", text, "\": expected a duration such as 24h");
        const int64_t then = static_cast<int64_t>(now_us()) - static_cast<int64_t>(*age);
        (std::string_view(flag) == "--newer" ? wanted->changed_after_us : wanted->changed_before_us) = then;
    }
    return "";
}

bool fits(const Wanted& wanted, const std::string& name, const pb::Attributes& of) {
    if (!FLAGS_find_name.empty() && fnmatch(FLAGS_find_name.c_str(), name.c_str(), 0) != 0) return false;
    if (!FLAGS_find_type.empty()) {
        const pb::FileType type = FLAGS_find_type == "f"   ? pb::FILE_TYPE_REGULAR
                                  : FLAGS_find_type == "d" ? pb::FILE_TYPE_DIRECTORY
                                                           : pb::FILE_TYPE_SYMBOLIC_LINK;
        if (of.type() != type) return false;
    }
    if (wanted.size) {
        if (of.type() != pb::FILE_TYPE_REGULAR) return false;
        const int8_t order = of.size() > *wanted.size ? 1 : of.size() < *wanted.size ? -1 : 0;
        if (order != wanted.size_order) return false;
    }
    const auto modified_us = static_cast<int64_t>(of.modify_time_us());
    return modified_us >= wanted.changed_after_us && modified_us <= wanted.changed_before_us;
}

void find(Client& client, const std::string& path, const pb::Attributes& of, const Wanted& wanted, size_t depth,
          FsErrors& errors) {
    if (fits(wanted, base_name(path), of)) {
        std::fputs(FLAGS_find_print0 ? path.c_str() : shown(path).c_str(), stdout);
        std::fputc(FLAGS_find_print0 ? 0 : '\n', stdout);
    }
    if (!is_directory(of) || depth >= kFindDepthMax) return;
    const Result<std::vector<pb::DirectoryEntry>> entries = client.list(path);
    if (!entries.ok()) return errors.say(path, entries.status());
    for (const pb::DirectoryEntry& entry : *entries) {
        find(client, join_path(path, entry.name()), entry.attributes(), wanted, depth + 1, errors);
    }
}

class Usage {
 public:
    Usage(Client& client, FsErrors& errors) : client_(client), errors_(errors) {}

    // A file with several names counts once, where it is seen first.
    uint64_t of(const std::string& path, const pb::Attributes& attributes, size_t depth) {
        if (!is_directory(attributes)) {
            const bool counts = attributes.links() < 2 || seen_.insert(attributes.inode()).second;
            const uint64_t bytes = counts ? attributes.stored_bytes() : 0;
            if (depth == 0) print(path, bytes);
            return bytes;
        }
        uint64_t sum = 0;
        const Result<std::vector<pb::DirectoryEntry>> entries = client_.list(path);
        if (!entries.ok()) errors_.say(path, entries.status());
        if (entries.ok() && depth < kFindDepthMax) {
            for (const pb::DirectoryEntry& entry : *entries) {
                sum += of(join_path(path, entry.name()), entry.attributes(), depth + 1);
            }
        }
        if (depth == 0 || !FLAGS_du_summarize) print(path, sum);
        return sum;
    }

 private:
    static void print(const std::string& path, uint64_t bytes) {
        const std::string size = FLAGS_du_bytes ? str_cat(bytes) : format_bytes(bytes);
        std::printf("%s\t%s\n", size.c_str(), shown(path).c_str());
    }

    Client& client_;
    FsErrors& errors_;
    std::set<uint64_t> seen_;
};

void for_each(Client& client, const std::vector<std::string>& given, FsErrors& errors,
              const std::function<void(const std::string& path, const pb::Attributes& attributes)>& work) {
    for (const std::string& path : given.empty() ? std::vector<std::string>{"/"} : given) {
        const Result<pb::Attributes> attributes = client.stat(path, path.ends_with('/'));
        if (!attributes.ok()) {
            errors.say(path, attributes.status());
        } else {
            work(tidy_path(path), *attributes);
        }
    }
}

}  // namespace

int fs_find(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs find",
                      .summary = "Print the paths below a directory that match all given conditions.",
                      .usage = "sandstore fs find [PATH...] [--name=GLOB] [--type=f|d|l] [--size=+1M] [--newer=24h]",
                      .flags = {"name=find_name", "type=find_type", "size=find_size", "newer=find_newer",
                                "older=find_older", "print0=find_print0"},
                      .positionals_max = kAnyNumber,
                      .positionals_name = "PATH"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    Wanted wanted;
    if (const std::string wrong = read_wanted(&wanted); !wrong.empty()) return usage_error(spec, wrong);
    Client client(fs_client_options());
    FsErrors errors;
    for_each(client, parsed.positionals, errors, [&](const std::string& path, const pb::Attributes& attributes) {
        find(client, path, attributes, wanted, 0, errors);
    });
    return errors.exit_status();
}

int fs_du(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs du",
                                           .summary = "Show the space used by directories and their contents.",
                                           .usage = "sandstore fs du [-sb] [PATH...]",
                                           .flags = {"summarize=du_summarize", "bytes=du_bytes"},
                                           .letters = {{'s', "summarize"}, {'b', "bytes"}},
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH",
                                           .notes = "Stored bytes are counted once, and holes are not counted.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& given, FsErrors& errors) {
        Usage usage(client, errors);
        for_each(client, given, errors,
                 [&](const std::string& path, const pb::Attributes& attributes) { usage.of(path, attributes, 0); });
    });
}

}  // namespace sandstore
