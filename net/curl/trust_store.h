// The certificate authorities (CAs) that this machine trusts. A static program runs on any distribution, so it cannot
// rely on the location that libcurl was built with.
#pragma once

#include <string>

namespace sandstore {

// Returns the path of the PEM bundle: SSL_CERT_FILE, or else the distribution's. Empty if there is none.
std::string system_ca_file();
// Returns the directory of certificates that are named by hash: SSL_CERT_DIR, or else Debian's. Empty if there is none.
std::string system_ca_directory();

}  // namespace sandstore
