// Limits a static program's host name lookups to /etc/hosts and DNS, which are built into glibc. For any other source
// in /etc/nsswitch.conf, such as mdns4_minimal or myhostname, glibc would load the machine's plugin, and a plugin that
// was built for another version of glibc crashes the program.
#include <nss.h>

namespace {

[[gnu::constructor]] void use_built_in_name_sources() {
    __nss_configure_lookup("hosts", "files dns");
}

}  // namespace
