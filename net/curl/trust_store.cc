#include "net/curl/trust_store.h"

#include <unistd.h>

#include <cstdlib>
#include <initializer_list>

namespace sandstore {
namespace {

std::string first_readable(std::initializer_list<const char*> paths) {
    for (const char* path : paths) {
        if (path != nullptr && ::access(path, R_OK) == 0) return path;
    }
    return "";
}

}  // namespace

std::string system_ca_file() {
    return first_readable({std::getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt",
                           "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"});
}

std::string system_ca_directory() {
    return first_readable({std::getenv("SSL_CERT_DIR"), "/usr/lib/ssl/certs"});
}

}  // namespace sandstore
