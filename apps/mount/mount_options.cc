#include "apps/mount/mount_options.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <optional>
#include <string_view>

#include "apps/common/common_flags.h"
#include "apps/common/settings_file.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// These concern only mount(8) and systemd, or ask for what a mount does anyway or cannot do differently.
constexpr std::string_view kIgnoredOptions[] = {"defaults",
                                                "auto",
                                                "noauto",
                                                "nofail",
                                                "_netdev",
                                                "user",
                                                "users",
                                                "nouser",
                                                "nousers",
                                                "owner",
                                                "noowner",
                                                "group",
                                                "nogroup",
                                                "comment",
                                                "silent",
                                                "loud",
                                                "diratime",
                                                "nodiratime",
                                                "norelatime",
                                                "nostrictatime",
                                                "lazytime",
                                                "nolazytime",
                                                "iversion",
                                                "noiversion",
                                                "nomand",
                                                "nonempty",
                                                "acl",
                                                "user_xattr",
                                                "default_permissions"};

// libfuse passes these to the kernel.
constexpr std::string_view kKernelOptions[] = {
    "allow_other", "allow_root", "auto_unmount", "suid",      "nosuid",     "dev",        "nodev",    "exec",
    "noexec",      "sync",       "async",        "dirsync",   "fsname",     "subtype",    "max_read", "blksize",
    "blkdev",      "debug",      "context",      "fscontext", "defcontext", "rootcontext"};

constexpr size_t kCredentialsBytesMax = size_t{64} << 10;

std::string_view option_name(std::string_view option) {
    return option.substr(0, option.find('='));
}

std::string with_underscores(std::string_view name) {
    std::string result(name);
    std::ranges::replace(result, '-', '_');
    return result;
}

// A comma after a backslash (libfuse) or between double quotes (mount(8)) belongs to the option.
std::vector<std::string> split_mount_options(std::string_view text) {
    std::vector<std::string> options;
    bool is_quoted = false;
    size_t begin = 0;
    for (size_t at = 0; at <= text.size(); ++at) {
        if (at == text.size() || (text[at] == ',' && !is_quoted)) {
            const std::string_view option = trim_blanks(text.substr(begin, at - begin));
            if (!option.empty()) options.emplace_back(option);
            begin = at + 1;
        } else if (text[at] == '"') {
            is_quoted = !is_quoted;
        } else if (text[at] == '\\' && at + 1 < text.size()) {
            ++at;
        }
    }
    return options;
}

std::string option_value(std::string_view option) {
    std::string value;
    for (size_t at = option_name(option).size() + 1; at < option.size(); ++at) {
        if (option[at] == '"') continue;
        if (option.substr(at, 2) == "\\,") ++at;
        value.push_back(option[at]);
    }
    return value;
}

bool is_flag_option(const std::string& name, const CommandSpec& spec) {
    if (name == "options" || name == "foreground") return false;
    // A build without TLS must refuse these even with --sloppy.
    if (name.starts_with("tls")) return true;
    return std::ranges::any_of(spec.groups, [&name](const FlagGroup& group) {
        return std::ranges::any_of(group.names, [&name](std::string_view flag) { return option_name(flag) == name; });
    });
}

// "-o" and "--options" with or without their value, also after -f: returns the length before the value, or 0.
size_t options_prefix_length(std::string_view argument) {
    for (const std::string_view prefix : {"--options=", "-o", "-fo"}) {
        if (argument.starts_with(prefix)) return prefix.size();
    }
    return argument == "--options" ? argument.size() : 0;
}

// The file has the lines that `sandstore key add` prints: "export SANDSTORE_ACCESS_KEY=...", with or without "export".
std::string apply_credentials_file(const std::string& path) {
    std::ifstream file(path);
    if (!file) return str_cat("cannot read the credentials file ", path, ": ", std::strerror(errno));
    std::string text(kCredentialsBytesMax, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<size_t>(file.gcount()));
    const Environment variables = parse_settings(text);
    const std::string id = plain_variable(variables, "SANDSTORE_ACCESS_KEY");
    const std::string secret = plain_variable(variables, "SANDSTORE_SECRET_KEY");
    if (id.empty() || secret.empty()) {
        return str_cat("the credentials file ", path,
                       " must set SANDSTORE_ACCESS_KEY and SANDSTORE_SECRET_KEY, as `sandstore key add` prints them");
    }
    if (!command_takes_flag("secret_key")) return "the option credentials needs TLS=on; this build has off";
    std::string problem = set_flag("access_key", id, "command line");
    if (problem.empty()) problem = set_flag("secret_key", secret, "command line");
    return problem.empty() ? set_flag("secret_key_file", "", "command line") : problem;
}

std::string apply_id_option(const std::string& option, std::optional<uint32_t>* id) {
    const std::string text = option_value(option);
    uint32_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) {
        return str_cat("bad mount option ", option, ": expected a numeric ID");
    }
    *id = number;
    return "";
}

// libfuse splits at every comma that has no backslash, also between quotes.
std::string escaped_for_libfuse(const std::string& option) {
    std::string escaped;
    for (const char letter : option) {
        if (letter == ',' && !escaped.ends_with('\\')) escaped.push_back('\\');
        escaped.push_back(letter);
    }
    return escaped;
}

}  // namespace

MountArguments expand_mount_options(std::span<const std::string> arguments, const Environment& environment,
                                    const CommandSpec& spec) {
    MountArguments expanded;
    std::optional<std::string> text;
    size_t next = 0;
    for (; next < arguments.size() && arguments[next] != "--"; ++next) {
        const std::string& argument = arguments[next];
        const size_t prefix = options_prefix_length(argument);
        const bool takes_next = prefix == argument.size() && !argument.ends_with('=');
        const bool lacks_value = takes_next && (next + 1 == arguments.size() || arguments[next + 1].starts_with("--"));
        if (prefix == 0 || lacks_value) {
            expanded.flags.push_back(argument);
            continue;
        }
        if (argument.starts_with("-f")) expanded.flags.emplace_back("-f");
        text = str_cat(text.value_or(""), ",", takes_next ? arguments[++next] : argument.substr(prefix));
    }
    if (!text) text = plain_variable(environment, "SANDSTORE_OPTIONS");
    for (std::string& option : split_mount_options(*text)) {
        const std::string name = with_underscores(option_name(option));
        if (!is_flag_option(name, spec)) {
            expanded.options.push_back(std::move(option));
        } else if (name.size() < option.size()) {
            expanded.flags.push_back(str_cat("--", name, "=", option_value(option)));
        } else {
            expanded.flags.push_back(str_cat("--", name));
        }
    }
    const auto rest = arguments.subspan(next);
    expanded.flags.insert(expanded.flags.end(), rest.begin(), rest.end());
    return expanded;
}

std::string apply_mount_options(const std::vector<std::string>& options, bool is_sloppy, MountSettings* settings) {
    for (const std::string& option : options) {
        const std::string_view name = option_name(option);
        std::string problem;
        if (option == "ro" || option == "rw") {
            settings->read_only = option == "ro";
        } else if (option == "noatime" || option == "atime" || option == "relatime" || option == "strictatime") {
            settings->no_access_times = option == "noatime";
        } else if (name == "uid" || name == "gid") {
            problem = apply_id_option(option, name == "uid" ? &settings->uid : &settings->gid);
        } else if (name == "credentials") {
            problem = apply_credentials_file(option_value(option));
        } else if (name == "remount") {
            problem = "remount is not supported; unmount the directory and mount it again";
        } else if (std::ranges::count(kKernelOptions, name) > 0) {
            settings->options.push_back(escaped_for_libfuse(option));
        } else if (std::ranges::count(kIgnoredOptions, name) == 0 && !name.starts_with("x-") &&
                   !name.starts_with("X-")) {
            problem = str_cat("unknown mount option \"", one_line(name), "\" (docs/guides/mount.md lists the options)");
            if (is_sloppy) std::fprintf(stderr, "sandstore mount: warning: ignoring the %s\n", problem.c_str());
            if (is_sloppy) problem.clear();
        }
        if (!problem.empty()) return problem;
    }
    if (settings->read_only) settings->options.emplace_back("ro");
    if (settings->no_access_times) settings->options.emplace_back("noatime");
    return "";
}

std::string apply_mount_source(std::string_view source, MountSettings* settings) {
    // A server may be written as http://host:port/.
    size_t slash = source.find('/');
    while (slash != std::string_view::npos) {
        const bool ends_scheme = source.substr(0, slash).ends_with("http:") && source.substr(slash).starts_with("//");
        if (!ends_scheme && !source.substr(slash).starts_with("/,")) break;
        slash = source.find('/', slash + 2);
    }
    std::string_view servers = source.substr(0, slash);
    const std::string_view directory = source.substr(servers.size());
    if (!directory.empty() && servers.ends_with(':')) servers.remove_suffix(1);
    settings->servers = split_list(std::string(servers));
    const bool are_servers = std::ranges::all_of(settings->servers, host_and_port().accepts);
    // With SERVER:PORT:name the other servers would answer, and the root would be mounted instead.
    const std::string last = settings->servers.empty() ? "" : settings->servers.back();
    const bool has_suffix = !host_and_port().accepts(last) && host_and_port().accepts(last.substr(0, last.rfind(':')));
    if (source.starts_with('/') || has_suffix || (!directory.empty() && !are_servers)) {
        return str_cat("bad source \"", source, "\": expected SERVER:PORT,...[:/DIRECTORY]");
    }
    if (directory.size() <= 1) return "";
    if (!settings->subdirectory.empty()) return "give the cluster's directory either in the source or as --subdir";
    settings->subdirectory = directory;
    return "";
}

void hide_secret_arguments(int argc, char** argv) {
    constexpr std::string_view kSecret = "secret_key=";
    for (int i = 1; i < argc; ++i) {
        const std::string argument = with_underscores(argv[i]);
        if (argument == "__secret_key" && i + 1 < argc) std::fill_n(argv[i + 1], std::strlen(argv[i + 1]), '*');
        for (size_t at = argument.find(kSecret); at != std::string::npos; at = argument.find(kSecret, at)) {
            const bool is_flag = at == 2 && argument.starts_with("__");  // Then a comma does not end the value.
            bool is_quoted = false;
            for (at += kSecret.size(); at < argument.size(); ++at) {
                if (argument[at] == ',' && argument[at - 1] != '\\' && !is_quoted && !is_flag) break;
                if (argument[at] == '"') is_quoted = !is_quoted;
                argv[i][at] = '*';
            }
        }
    }
}

}  // namespace sandstore
