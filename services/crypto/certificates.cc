#include "services/crypto/certificates.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/pem.h>

#include <algorithm>

#include "net/tls/openssl_objects.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"

namespace sandstore {

namespace {

constexpr int kSerialBits = 128;
constexpr int64_t kClockDifferenceS = 300;
constexpr int64_t kDayS = 86'400;
constexpr size_t kHostBytesMax = 253;  // Of a DNS name.
constexpr std::string_view kThisMachine[] = {"localhost", "127.0.0.1", "::1"};

struct Period {
    int64_t from_s;
    int64_t until_s;
};

// One that signs. Both null: the certificate signs itself.
struct Issuer {
    X509Pointer certificate;
    KeyPointer key;
};

struct Extension {
    int kind;
    const char* value;  // As in openssl.cnf.
};

// --- PEM -------------------------------------------------------------------------------------------------------------

BioPointer reader_of(std::string_view text) {
    return BioPointer(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string text_of(BIO* written) {
    char* data = nullptr;
    const long size = BIO_get_mem_data(written, &data);
    return std::string(data, static_cast<size_t>(size));
}

std::optional<Certificate> as_pem(X509* certificate, EVP_PKEY* key) {
    const BioPointer first(BIO_new(BIO_s_mem()));
    const BioPointer second(BIO_new(BIO_s_mem()));
    if (PEM_write_bio_X509(first.get(), certificate) != 1 ||
        PEM_write_bio_PrivateKey(second.get(), key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
        return std::nullopt;
    }
    return Certificate{text_of(first.get()), text_of(second.get())};
}

std::optional<Issuer> read_issuer(const Certificate& authority, std::string* error) {
    Issuer issuer;
    if (parse_certificates(authority.certificate).empty()) {
        *error = "the CA certificate cannot be read: the file contains no valid PEM certificate";
        return std::nullopt;
    }
    issuer.key.reset(PEM_read_bio_PrivateKey(reader_of(authority.key).get(), nullptr, no_passphrase, nullptr));
    if (!issuer.key) {
        *error = str_cat("the CA key cannot be read: ", openssl_error());
        return std::nullopt;
    }
    issuer.certificate = certificate_with_key(authority.certificate, issuer.key.get());
    if (!issuer.certificate) {
        *error = "the CA key does not match the CA certificate";
        return std::nullopt;
    }
    if (X509_check_ca(issuer.certificate.get()) == 0) {
        *error = "the certificate is not a CA certificate and cannot sign other certificates";
        return std::nullopt;
    }
    return issuer;
}

// --- What a certificate is made of -----------------------------------------------------------------------------------

bool add_name(X509_NAME* name, const char* field, std::string_view value) {
    return X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, reinterpret_cast<const unsigned char*>(value.data()),
                                      static_cast<int>(value.size()), -1, 0) == 1;
}

bool set_random_serial(X509* certificate) {
    const BignumPointer number(BN_new());
    return number && BN_rand(number.get(), kSerialBits, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 &&
           BN_to_ASN1_INTEGER(number.get(), X509_get_serialNumber(certificate)) != nullptr;
}

bool add_extension(X509* certificate, X509* issuer, const Extension& extension) {
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    const X509ExtensionPointer made(X509V3_EXT_nconf_nid(nullptr, &context, extension.kind, extension.value));
    return made && X509_add_ext(certificate, made.get(), -1) == 1;
}

// A CA from elsewhere may lack the identifier that the extension repeats.
bool add_issuer_key_id(X509* certificate, X509* issuer) {
    return X509_get0_subject_key_id(issuer) == nullptr ||
           add_extension(certificate, issuer, {NID_authority_key_identifier, "keyid:always"});
}

// Made by hand and not from text, so that no name can say more than a name.
bool add_host(GENERAL_NAMES* names, int kind, std::string_view bytes) {
    ASN1_STRING* value = ASN1_STRING_type_new(kind == GEN_IPADD ? V_ASN1_OCTET_STRING : V_ASN1_IA5STRING);
    GENERAL_NAME* name = GENERAL_NAME_new();
    if (value == nullptr || name == nullptr ||
        ASN1_STRING_set(value, bytes.data(), static_cast<int>(bytes.size())) != 1) {
        ASN1_STRING_free(value);
        GENERAL_NAME_free(name);
        return false;
    }
    GENERAL_NAME_set0_value(name, kind, value);
    if (sk_GENERAL_NAME_push(names, name) > 0) return true;
    GENERAL_NAME_free(name);
    return false;
}

// The four or sixteen bytes of an IP address; empty: it is none.
std::string address_bytes(const std::string& host) {
    char address[sizeof(in6_addr)];
    if (inet_pton(AF_INET, host.c_str(), address) == 1) return std::string(address, sizeof(in_addr));
    if (inet_pton(AF_INET6, host.c_str(), address) == 1) return std::string(address, sizeof(in6_addr));
    return "";
}

// The id is a DNS name whatever it looks like.
bool add_hosts(X509* certificate, std::string_view node_id, const std::vector<std::string>& hosts) {
    const GeneralNamesPointer names(GENERAL_NAMES_new());
    if (!names || !add_host(names.get(), GEN_DNS, node_id)) return false;
    for (const std::string& host : hosts) {
        const std::string address = address_bytes(host);
        if (!add_host(names.get(), address.empty() ? GEN_DNS : GEN_IPADD, address.empty() ? host : address)) {
            return false;
        }
    }
    return X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1;
}

struct Plan {
    std::string_view organization;  // Empty: none.
    std::string_view name;
    Period period;
    std::vector<std::string> hosts = {};  // Of a node.
    std::vector<Extension> extensions = {};
    std::string_view key = {};  // PEM. Empty: a new one.
};

std::optional<Certificate> make(const Plan& plan, const Issuer& issuer, std::string* error) {
    const X509Pointer certificate(X509_new());
    const KeyPointer key(plan.key.empty()
                             ? EVP_EC_gen("P-256")
                             : PEM_read_bio_PrivateKey(reader_of(plan.key).get(), nullptr, no_passphrase, nullptr));
    const auto fill_in = [&] {
        X509* made = certificate.get();
        X509_NAME* subject = made == nullptr ? nullptr : X509_get_subject_name(made);
        if (subject == nullptr || !key || X509_set_version(made, X509_VERSION_3) != 1 || !set_random_serial(made)) {
            return false;
        }
        if (!plan.organization.empty() && !add_name(subject, "O", plan.organization)) return false;
        if (!add_name(subject, "CN", plan.name)) return false;
        X509* signer = issuer.certificate ? issuer.certificate.get() : made;
        if (ASN1_TIME_set(X509_getm_notBefore(made), plan.period.from_s) == nullptr ||
            ASN1_TIME_set(X509_getm_notAfter(made), plan.period.until_s) == nullptr ||
            X509_set_issuer_name(made, X509_get_subject_name(signer)) != 1 || X509_set_pubkey(made, key.get()) != 1) {
            return false;
        }
        for (const Extension& extension : plan.extensions) {
            if (!add_extension(made, signer, extension)) return false;
        }
        if (!plan.hosts.empty() && !add_hosts(made, plan.name, plan.hosts)) return false;
        if (issuer.certificate && !add_issuer_key_id(made, signer)) return false;
        EVP_PKEY* signing_key = issuer.key ? issuer.key.get() : key.get();
        return X509_sign(made, signing_key, signature_digest(signing_key)) != 0;
    };
    std::optional<Certificate> result;
    if (fill_in()) result = as_pem(certificate.get(), key.get());
    if (!result) *error = str_cat("cannot create a certificate for \"", plan.name, "\": ", openssl_error());
    return result;
}

Period period_of(const Validity& validity) {
    return {validity.now_s - kClockDifferenceS, validity.now_s + int64_t{validity.days} * kDayS};
}

// What an authority signs ends with it: afterwards nobody would believe it.
bool fit_into(const X509* authority, int64_t now_s, Period* period, std::string* error) {
    tm end{};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(authority), &end) != 1) {
        *error = str_cat("cannot read the expiry time of the CA certificate: ", openssl_error());
        return false;
    }
    const int64_t end_s = timegm(&end);
    if (end_s <= now_s) {
        *error = "the CA certificate has expired: create a new CA and reissue all certificates";
        return false;
    }
    period->until_s = std::min(period->until_s, end_s);
    return true;
}

bool is_host(const std::string& host) {
    if (!address_bytes(host).empty()) return true;
    const auto fits = [](char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '_' ||
               c == '.';
    };
    return !host.empty() && host.size() <= kHostBytesMax && std::all_of(host.begin(), host.end(), fits);
}

std::optional<Certificate> make_signed(const Certificate& authority, Plan plan, std::string* error) {
    const std::optional<Issuer> issuer = read_issuer(authority, error);
    const int64_t start_s = plan.period.from_s + kClockDifferenceS;
    if (!issuer || !fit_into(issuer->certificate.get(), start_s, &plan.period, error)) return std::nullopt;
    plan.extensions.insert(plan.extensions.end(), {{NID_basic_constraints, "critical,CA:FALSE"},
                                                   {NID_key_usage, "critical,digitalSignature"},
                                                   {NID_subject_key_identifier, "hash"}});
    std::optional<Certificate> made = make(plan, *issuer, error);
    if (!made) return std::nullopt;
    // Name constraints, for example, can forbid what the CA has just signed.
    const std::string problem = verify_certificate(made->certificate, certificate_pem(issuer->certificate.get()),
                                                   CertificateUse::kAny, std::nullopt);
    if (!problem.empty()) {
        *error = str_cat("this CA cannot issue a valid certificate for \"", plan.name, "\": ", problem);
        return std::nullopt;
    }
    made->certificate += intermediates_of(parse_certificates(made->certificate).at(0).get(), authority.certificate);
    if (plan.organization == kNodeOrganization) {  // Cross-signed certificates (key_rotation.h).
        for (const X509Pointer& cross : parse_certificates(authority.key))
            made->certificate += certificate_pem(cross.get());
    }
    return made;
}

}  // namespace

std::optional<Certificate> make_authority(std::string_view name, const Validity& validity, std::string* error,
                                          bool may_cross_sign) {
    const char* constraints = may_cross_sign ? "critical,CA:TRUE" : "critical,CA:TRUE,pathlen:0";
    return make({.organization = "",
                 .name = name,
                 .period = period_of(validity),
                 .extensions = {{NID_basic_constraints, constraints},
                                {NID_key_usage, "critical,keyCertSign,cRLSign"},
                                {NID_subject_key_identifier, "hash"},
                                {NID_authority_key_identifier, "keyid:always"}}},
                {}, error);
}

std::optional<Certificate> make_node_certificate(const Certificate& authority, std::string_view node_id,
                                                 const std::vector<std::string>& hosts, const Validity& validity,
                                                 std::string* error) {
    const Period period = period_of(validity);
    return sign_node_key(authority, node_id, hosts, "", period.from_s, period.until_s, error);
}

std::optional<Certificate> sign_node_key(const Certificate& authority, std::string_view node_id,
                                         const std::vector<std::string>& hosts, std::string_view key, int64_t from_s,
                                         int64_t until_s, std::string* error) {
    if (node_id == kThisMachine[0]) {
        *error = "a node cannot be named localhost: every node certificate includes that name";
        return std::nullopt;
    }
    std::vector<std::string> names;
    const auto add = [&](const std::string& name) {
        if (name != node_id && std::find(names.begin(), names.end(), name) == names.end()) names.push_back(name);
    };
    for (const std::string& host : hosts) {
        // A wildcard beside its domain serves buckets as host names. Peers compare node IDs literally.
        const bool is_wildcard =
            host.starts_with("*.") && (host.substr(2) == node_id || std::ranges::count(hosts, host.substr(2)) > 0);
        if (!is_host(is_wildcard ? host.substr(2) : host)) {
            *error = str_cat("\"", host, "\" is neither a host name nor an IP address");
            return std::nullopt;
        }
        add(host);
    }
    for (const std::string_view host : kThisMachine) add(std::string(host));
    return make_signed(authority,
                       {.organization = kNodeOrganization,
                        .name = node_id,
                        .period = {from_s, until_s},
                        .hosts = std::move(names),
                        .extensions = {{NID_ext_key_usage, "serverAuth,clientAuth"}},
                        .key = key},
                       error);
}

std::optional<Certificate> make_client_certificate(const Certificate& authority, std::string_view name,
                                                   const Validity& validity, std::string* error) {
    return make_signed(authority,
                       {.organization = kClientOrganization,
                        .name = name,
                        .period = period_of(validity),
                        .extensions = {{NID_ext_key_usage, "clientAuth"}}},
                       error);
}

std::optional<std::string> signing_certificate(const Certificate& authority, int64_t now_s, std::string* error) {
    const std::optional<Issuer> issuer = read_issuer(authority, error);
    Period period{now_s, now_s};
    if (!issuer || !fit_into(issuer->certificate.get(), now_s, &period, error)) return std::nullopt;
    return certificate_pem(issuer->certificate.get());
}

std::optional<std::string> reissue_certificate(const Certificate& authority, std::string_view certificate,
                                               int64_t now_s, int64_t until_s, std::string* error) {
    const std::optional<Issuer> issuer = read_issuer(authority, error);
    Period period{now_s - kClockDifferenceS, until_s};
    if (!issuer || !fit_into(issuer->certificate.get(), now_s, &period, error)) return std::nullopt;
    const std::vector<X509Pointer> parsed = parse_certificates(certificate);
    if (parsed.empty()) {
        *error = "the file contains no certificate";
        return std::nullopt;
    }
    X509* made = parsed.front().get();
    X509* signer = issuer->certificate.get();
    X509_EXTENSION_free(X509_delete_ext(made, X509_get_ext_by_NID(made, NID_authority_key_identifier, -1)));
    if (!set_random_serial(made) || ASN1_TIME_set(X509_getm_notBefore(made), period.from_s) == nullptr ||
        ASN1_TIME_set(X509_getm_notAfter(made), period.until_s) == nullptr ||
        X509_set_issuer_name(made, X509_get_subject_name(signer)) != 1 || !add_issuer_key_id(made, signer) ||
        X509_sign(made, issuer->key.get(), signature_digest(issuer->key.get())) == 0) {
        *error = str_cat("cannot sign the certificate: ", openssl_error());
        return std::nullopt;
    }
    return certificate_pem(made) + intermediates_of(made, authority.certificate);
}

}  // namespace sandstore
