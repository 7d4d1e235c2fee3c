#include "apps/minio/drive_list.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <set>
#include <stdexcept>

#include "apps/operator/http_request.h"
#include "runtime/path_arguments.h"
#include "runtime/text.h"
#include "runtime/text/log_text.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr size_t kListedNameBytesMax = 48;  // Leaves space in a node ID for a port and a number.

void expand_ranges(const std::string& pattern, std::vector<std::string>* drives) {
    const size_t open = pattern.find('{');
    if (open == std::string::npos || pattern.find("..", open) == std::string::npos) {
        if (drives->size() == kDrivesMax) throw std::invalid_argument(too_many_drives());
        return drives->push_back(pattern);
    }
    const size_t close = pattern.find('}', open);
    std::string_view to = std::string_view(pattern).substr(open + 1, close - open - 1);
    const std::string_view from = s3::take_until(&to, "...");
    const int base = s3::whole_number(from) && s3::whole_number(to) ? 10 : 16;
    const std::optional<uint64_t> first = s3::whole_number(from, base), last = s3::whole_number(to, base);
    if (close == std::string::npos || !first || !last || *first > *last)
        throw std::invalid_argument(str_cat("bad range in \"", pattern, "\": expected three dots, as in {1...4}"));
    const int width = from.size() > 1 && from[0] == '0' ? static_cast<int>(to.size()) : 1;
    for (unsigned long long number = *first; number <= *last; ++number) {
        const std::string digits = str_format(base == 10 ? "%0*llu" : "%0*llx", width, number);
        expand_ranges(str_cat(pattern.substr(0, open), digits, pattern.substr(close + 1)), drives);
    }
}

void check_directories(const std::vector<std::string>& drives) {
    std::set<std::filesystem::path> seen;
    for (const std::string& drive : drives) {
        if (!seen.insert((std::filesystem::absolute(drive) / "").lexically_normal()).second)
            throw std::invalid_argument(str_cat(drive, " is named twice"));
    }
}

std::string name_of_listed(const HostPort& server, bool is_short) {
    std::string name = server.host;
    if (is_short && !numeric_address(server)) name.resize(std::min(name.size(), name.find('.')));
    std::ranges::replace_if(
        name, [](unsigned char letter) { return std::isalnum(letter) == 0; }, '-');
    if (name.starts_with('-')) name.insert(0, "ip");
    return name.substr(0, kListedNameBytesMax);
}

// Each host gets the shortest form of its name that no other has.
void name_listed_hosts(std::vector<ListedHost>* hosts) {
    for (ListedHost& host : *hosts) {
        const auto is_unique = [&](bool is_short) {
            return std::ranges::count_if(*hosts, [&](const ListedHost& other) {
                       return name_of_listed(other.server, is_short) == name_of_listed(host.server, is_short);
                   }) == 1;
        };
        host.name = name_of_listed(host.server, is_unique(true));
        if (!is_unique(true) && !is_unique(false)) str_append(&host.name, "-", host.server.port);
    }
    for (const ListedHost& host : *hosts) {
        if (std::ranges::count(*hosts, host.name, &ListedHost::name) > 1)
            throw std::invalid_argument(str_cat("two hosts would both be called ", host.name, "; use shorter names"));
    }
}

}  // namespace

std::string too_many_drives() {
    return str_cat("a cluster can have at most ", kDrivesMax, " drives with a node each. For more, give each node ",
                   "several disks with --chunk-dirs (see docs/operations/disks.md)");
}

bool names_hosts(const std::vector<std::string>& arguments) {
    return std::ranges::any_of(arguments, [](const std::string& word) { return word.find("://") != word.npos; });
}

std::vector<std::string> expand_drives(const std::vector<std::string>& arguments) {
    constexpr const char* kNoDirectory = "needs a directory: sandstore server /data";
    if (arguments.empty()) throw std::invalid_argument(kNoDirectory);
    if (names_hosts(arguments)) throw std::invalid_argument("expected directories of this machine, not URLs");
    std::vector<std::string> drives;
    for (const std::string& argument : arguments) {
        if (argument.empty()) throw std::invalid_argument(kNoDirectory);
        if (const std::string problem = problem_with_path_flag("data_dir", argument); !problem.empty())
            throw std::invalid_argument(problem);
        expand_ranges(argument, &drives);
    }
    check_directories(drives);
    return drives;
}

std::vector<ListedHost> expand_hosts(const std::vector<std::string>& arguments, uint16_t default_port) {
    std::vector<std::string> urls;
    for (const std::string& argument : arguments) {
        if (!names_hosts({argument}))
            throw std::invalid_argument(str_cat("\"", argument, "\" is not a URL; name all drives as URLs, or none"));
        expand_ranges(argument, &urls);
    }
    std::vector<ListedHost> hosts;
    for (const std::string& text : urls) {
        std::string error = "it names no directory";
        std::optional<HttpUrl> url = HttpUrl::parse(text, &error);
        if (!url || url->target.size() < 2)
            throw std::invalid_argument(str_cat("bad drive URL \"", redact_secrets(text), "\": ", error,
                                                "; expected http://HOST:PORT/DIRECTORY"));
        if (!url->authority.ends_with(str_cat(":", url->server.port))) url->server.port = default_port;
        auto host = std::ranges::find(hosts, url->server, &ListedHost::server);
        if (host == hosts.end()) host = hosts.insert(host, {"", url->server, url->is_secure});
        host->drives.push_back(url->target);
    }
    for (const ListedHost& host : hosts) check_directories(host.drives);
    name_listed_hosts(&hosts);
    return hosts;
}

}  // namespace sandstore
