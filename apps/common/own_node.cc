#include "apps/common/own_node.h"

#include <sys/socket.h>

#include <cerrno>
#include <filesystem>
#include <optional>
#include <system_error>

#include "net/address.h"
#include "runtime/disk/disk_files.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

namespace sandstore {

std::string changed_address_advice(const std::string& settings_path, const Environment& settings) {
    std::string ignored;
    const std::string advertised = plain_variable(settings, "SANDSTORE_ADVERTISE");
    const std::string host = parse_address(advertised, &ignored).value_or(HostPort()).host;
    const std::optional<SocketAddress> address = host.empty() ? std::nullopt : numeric_address({host, 0});
    if (!address) return "";
    const FileDescriptor probe(::socket(address->storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (probe.number() < 0) return "";
    if (::bind(probe.number(), address->get(), address->length) == 0 || errno != EADDRNOTAVAIL) return "";
    return str_cat("this node advertises ", advertised, ", but this machine does not have that IP address. If it has ",
                   "changed, replace ", host, " everywhere in ", settings_path, ", and restart the node");
}

bool was_erased_by_leave(const std::string& key_file) {
    std::error_code error;
    if (std::filesystem::exists(key_file, error) || error) return false;
    for (std::filesystem::directory_iterator entry(std::filesystem::path(key_file).parent_path(), error);
         !error && entry != end(entry); entry.increment(error)) {
        std::filesystem::path settings = entry->path();
        if (settings.extension() == ".left" && !std::filesystem::exists(settings.replace_extension(), error))
            return !error;
    }
    return false;
}

}  // namespace sandstore
