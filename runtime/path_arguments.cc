#include "runtime/path_arguments.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "runtime/text.h"

namespace sandstore {

namespace {

enum class PathKind : uint8_t {
    kNone,
    kLocal,
    kCluster,
    kClusterOrBucket,
    kLocalOrBucket,
    kLocalOrMarkedCluster,
    kAny
};

struct CommandPaths {
    std::string_view command;  // Or a family of commands. The first matching row counts.
    PathKind first;            // Also if it is the only argument.
    PathKind middle;
    PathKind last;
};

constexpr auto kCommandPaths = [] {
    using enum PathKind;
    return std::to_array<CommandPaths>({
        {"audit verify", kLocal, kLocal, kLocal},
        {"backup", kLocalOrBucket, kNone, kNone},
        {"cert", kLocal, kLocal, kLocal},
        {"cp", kAny, kAny, kAny},
        {"fs get", kCluster, kCluster, kLocal},
        {"fs ln", kNone, kNone, kCluster},  // A symbolic link may hold any text.
        {"fs put", kLocal, kLocal, kCluster},
        {"fs sync", kLocalOrMarkedCluster, kNone, kLocalOrMarkedCluster},
        {"fs", kCluster, kCluster, kCluster},
        {"index attach", kClusterOrBucket, kNone, kNone},
        {"key cluster", kLocal, kNone, kNone},
        {"key master", kLocal, kNone, kNone},
        {"lock", kCluster, kNone, kNone},
        {"ls", kAny, kAny, kAny},
        {"mv", kAny, kAny, kAny},
        {"policy add", kNone, kNone, kLocal},
        {"policy check", kLocal, kNone, kNone},
        {"policy set", kNone, kNone, kLocal},
        {"quota", kCluster, kCluster, kCluster},
        {"rm", kAny, kAny, kAny},
        {"s3 cors", kNone, kNone, kLocal},
        {"s3 cp", kLocalOrBucket, kNone, kLocalOrBucket},
        {"s3 lifecycle", kNone, kNone, kLocal},
        {"s3 mv", kLocalOrBucket, kNone, kLocalOrBucket},
        {"s3 policy", kNone, kNone, kLocal},
        {"s3 sync", kLocalOrBucket, kNone, kLocalOrBucket},
        {"s3 website", kNone, kNone, kLocal},
        {"scrub", kLocal, kLocal, kLocal},
        {"sync", kAny, kAny, kAny},
        {"trace", kLocal, kLocal, kLocal},
        {"umount", kLocal, kNone, kNone},
        {"user import", kLocal, kNone, kNone},
    });
}();

constexpr auto kLocalFlagEndings = std::to_array<std::string_view>({"file", "dir", "dirs", "ca", "cert", "out"});
constexpr auto kLocalFlags = std::to_array<std::string_view>(
    {"ca_bundle", "config", "etcd_key", "from_cacert", "from_key", "jwks", "policy", "tls_key"});

bool is_path_address(std::string_view text) {
    const std::string_view first = text.substr(0, text.find('/'));
    const size_t colon = first.find(':');
    if (colon == std::string_view::npos) return false;
    if (colon == 0 || (first.ends_with(':') && first.size() < text.size())) return true;
    // A time of day, as in dump@12:30, is no host.
    const size_t at = first.find('@');
    return at < colon && first.find_first_of("0123456789", colon) != colon + 1;
}

std::string problem_with_local_path(std::string_view text) {
    // Other tools write a bucket as s3:BUCKET.
    if (!is_path_address(text) && !text.starts_with("s3:")) return "";
    return str_cat("\"", text, "\" is an address, but a local path is needed here; for a file of that name, write ./",
                   text);
}

std::string problem_with_cluster_path(std::string_view text) {
    if (!is_path_address(text)) return "";
    if (text.starts_with(':')) {
        return str_cat("\"", text, "\" is not a path in the cluster; write ", text.starts_with(":/") ? "" : "/",
                       text.substr(1));
    }
    return str_cat("\"", text, "\" is an address, but a path in the cluster is needed here; for a file of that name, ",
                   "write /", text, text.starts_with("s3:") ? ", and for a bucket use `sandstore s3`" : "");
}

std::string problem_with_path(PathKind kind, std::string_view text) {
    switch (kind) {
        case PathKind::kNone:
        case PathKind::kClusterOrBucket:  // The command checks it.
            break;
        case PathKind::kLocal:
            return problem_with_local_path(text);
        case PathKind::kCluster:
            return problem_with_cluster_path(text);
        case PathKind::kAny:
            if (text.starts_with(":/") || text.starts_with("s3://") || problem_with_local_path(text).empty()) break;
            return str_cat(
                "\"", text,
                "\" is an address, but not :/PATH or s3://BUCKET/KEY; for a local file of that name, write ./", text);
        case PathKind::kLocalOrBucket:
            return text.starts_with("s3://") ? "" : problem_with_local_path(text);
        case PathKind::kLocalOrMarkedCluster:
            return text.starts_with(':') ? problem_with_cluster_path(text.substr(1)) : problem_with_local_path(text);
    }
    return "";
}

PathKind kind_of_argument(std::string_view command, size_t position, size_t count) {
    const std::string_view family = command.substr(0, command.find(' '));
    for (const CommandPaths& row : kCommandPaths) {
        if (row.command != command && row.command != family) continue;
        return position == 0 ? row.first : position + 1 == count ? row.last : row.middle;
    }
    return PathKind::kNone;
}

}  // namespace

std::string without_cluster_mark(std::string_view path) {
    return std::string(path.substr(path.starts_with(":/") ? 1 : 0));
}

void remove_cluster_marks(std::string_view command, std::span<std::string> arguments) {
    for (size_t i = 0; i < arguments.size(); ++i) {
        const PathKind kind = kind_of_argument(command, i, arguments.size());
        if (kind == PathKind::kCluster || kind == PathKind::kClusterOrBucket)
            arguments[i] = without_cluster_mark(arguments[i]);
    }
}

bool is_cluster_path_flag(std::string_view flag) {
    return flag == "into" || flag == "path" || flag == "subdir";
}

std::string problem_with_path_arguments(std::string_view command, std::span<const std::string> arguments) {
    // The optional argument of this command, the servers, comes first.
    if (command == "mount" && !arguments.empty()) return problem_with_local_path(arguments.back());
    for (size_t i = 0; i < arguments.size(); ++i) {
        std::string problem = problem_with_path(kind_of_argument(command, i, arguments.size()), arguments[i]);
        if (!problem.empty()) return problem;
    }
    return "";
}

std::string problem_with_path_flag(std::string_view flag, std::string_view value) {
    if (flag == "into") return problem_with_cluster_path(value);
    const std::string_view ending = flag.substr(flag.rfind('_') + 1);
    if (std::ranges::count(kLocalFlagEndings, ending) + std::ranges::count(kLocalFlags, flag) == 0) return "";
    while (ending == "dirs" && value.find(',') != std::string_view::npos) {
        std::string problem = problem_with_local_path(value.substr(0, value.find(',')));
        if (!problem.empty()) return problem;
        value.remove_prefix(value.find(',') + 1);
    }
    return problem_with_local_path(value);
}

}  // namespace sandstore
