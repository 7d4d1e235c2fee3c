// The flags of TLS, and what they make: of every program that speaks it (apps/common/security_flags.h).
#include "apps/common/security_flags.h"

#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "apps/common/next_start_keys.h"
#include "net/tls/tls.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"

DEFINE_string(
    tls, "",
    "TLS mode: off, optional (also accept plaintext) or required; empty: required if a TLS file is set, otherwise off");
DEFINE_string(tls_ca, "", "PEM file of the cluster's certificate authority (CA), used to verify peers");
DEFINE_string(tls_cert, "", "PEM file of this program's certificate for TLS and mTLS; create it with `sandstore cert`");
DEFINE_string(tls_key, "", "PEM file of the private key for --tls-cert");

namespace sandstore {

namespace {

ValueRule pem_file() {
    return {"a readable PEM file",
            [](std::string_view path) { return path.empty() || ::access(std::string(path).c_str(), R_OK) == 0; }};
}

const FlagRule kTlsRule("tls", {"off, optional or required", [](std::string_view use) {
                                    return use.empty() || use == "off" || use == "optional" || use == "required";
                                }});
const FlagRule kTlsCaRule("tls_ca", pem_file());
const FlagRule kTlsCertRule("tls_cert", pem_file());
const FlagRule kTlsKeyRule("tls_key", pem_file());

bool wanted() {
    const bool any_file = !(FLAGS_tls_ca.empty() && FLAGS_tls_cert.empty() && FLAGS_tls_key.empty());
    return FLAGS_tls.empty() ? any_file : FLAGS_tls != "off";
}

}  // namespace

std::shared_ptr<Security> security_from_flags(std::string* error) {
    if (!wanted()) return nullptr;
    if (FLAGS_tls_ca.empty()) {
        *error = "TLS needs --tls-ca, the cluster's CA certificate; create one with `sandstore cert ca`";
    } else if (FLAGS_tls_cert.empty() != FLAGS_tls_key.empty()) {
        *error = "--tls-cert and --tls-key must be set together";
    }
    if (!error->empty()) return nullptr;
    const Security::Use use = FLAGS_tls == "optional" ? Security::Use::kOptional : Security::Use::kRequired;
    return make_tls({use, FLAGS_tls_ca, FLAGS_tls_cert, FLAGS_tls_key}, error);
}

// Asked for when the first connection is near, after the flags are parsed.
std::shared_ptr<Security> program_security() {
    static const std::shared_ptr<Security> kSecurity = [] {
        std::string error;
        std::shared_ptr<Security> security = security_from_flags(&error);
        if (error.empty()) return security;
        std::fprintf(stderr, "sandstore: %s\n", error.c_str());
        std::exit(2);
    }();
    return kSecurity;
}

std::vector<std::string_view> tls_flags() {
    return {"tls", "tls_ca", "tls_cert", "tls_key"};
}

std::vector<std::string_view> security_flags() {
    std::vector<std::string_view> names = tls_flags();
    names.insert(names.end(), {"access_key", "secret_key", "secret_key_file", "cluster_key_file"});
    return names;
}

std::string certificate_file() {
    return FLAGS_tls_cert;
}

std::optional<CertificateCheck> check_own_certificate(const std::string& node_id, int64_t now_s) {
    if (!wanted() || FLAGS_tls_cert.empty()) return std::nullopt;
    std::string error;
    if (!security_from_flags(&error)) return CertificateCheck{error};
    const std::string chain = read_pem_file(FLAGS_tls_cert, &error).value_or("");
    const std::string ca_file = read_pem_file(FLAGS_tls_ca, &error).value_or("");
    const std::vector<CertificateFacts> facts = read_certificate_facts(chain);
    if (facts.empty()) return CertificateCheck{"the file contains no PEM certificate"};
    const auto verify = [&](CertificateUse use) { return verify_certificate(chain, ca_file, use, now_s); };
    CertificateCheck check{verify(CertificateUse::kAny), facts.front().until_s};
    if (!check.problem.empty()) return check;
    if (!verify(CertificateUse::kClient).empty()) {
        check.problem = "it or its CA does not allow client authentication (clientAuth)";
    } else if (!node_id.empty() && !verify(CertificateUse::kServer).empty()) {
        check.problem = "it or its CA does not allow server authentication (serverAuth)";
    } else if (!node_id.empty() && std::ranges::count(facts.front().hosts, node_id) == 0) {
        check.problem = str_cat("its DNS names do not include the node ID ", node_id);
    }
    return check;
}

void use_certificates(const std::string& directory, const std::string& name) {
    FLAGS_tls_ca = str_cat(directory, "/ca.crt");
    FLAGS_tls_cert = str_cat(directory, "/", name, ".crt");
    FLAGS_tls_key = str_cat(directory, "/", name, ".key");
}

std::string problem_with_next_issuer() {
    if (!wanted() || FLAGS_tls_cert.empty()) return "";
    std::string error;
    const std::string chain = read_pem_file(FLAGS_tls_cert, &error).value_or("");
    const std::string ca_file = read_pem_file(FLAGS_tls_ca, &error).value_or("");
    if (error.empty()) error = verify_certificate(chain, ca_file, CertificateUse::kAny, std::nullopt);
    return error.empty() ? "" : str_cat(FLAGS_tls_ca, " does not accept ", FLAGS_tls_cert, ": ", error);
}

}  // namespace sandstore
