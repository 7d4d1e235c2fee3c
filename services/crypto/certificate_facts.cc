#include "services/crypto/certificate_facts.h"

#include <arpa/inet.h>
#include <openssl/pem.h>

#include "net/tls/openssl_objects.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string text_of(const ASN1_STRING* value) {
    unsigned char* text = nullptr;
    const int size = ASN1_STRING_to_UTF8(&text, value);
    if (size < 0) return "";
    std::string result(reinterpret_cast<const char*>(text), static_cast<size_t>(size));
    OPENSSL_free(text);
    return result;
}

// Empty when there is no such part.
std::string part_of(const X509_NAME* name, int part) {
    const int at = X509_NAME_get_index_by_NID(name, part, -1);
    return at < 0 ? "" : text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
}

int64_t seconds_of(const ASN1_TIME* time) {
    tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

std::string address_text(const ASN1_STRING* address) {
    char text[INET6_ADDRSTRLEN] = "";
    const int family = ASN1_STRING_length(address) == sizeof(in_addr) ? AF_INET : AF_INET6;
    if (family == AF_INET6 && ASN1_STRING_length(address) != sizeof(in6_addr)) return "";
    inet_ntop(family, ASN1_STRING_get0_data(address), text, sizeof(text));
    return text;
}

std::vector<std::string> hosts_of(const X509* certificate) {
    std::vector<std::string> hosts;
    const GeneralNamesPointer names(
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        int kind = 0;
        const void* value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &kind);
        if (kind == GEN_DNS) hosts.push_back(text_of(static_cast<const ASN1_STRING*>(value)));
        if (kind == GEN_IPADD) hosts.push_back(address_text(static_cast<const ASN1_STRING*>(value)));
    }
    return hosts;
}

std::string fingerprint_of(const X509* certificate) {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (X509_digest(certificate, EVP_sha256(), digest, &size) != 1) return "";
    std::string text;
    for (unsigned i = 0; i < size; ++i) text += str_format(i == 0 ? "%02X" : ":%02X", digest[i]);
    return text;
}

}  // namespace

std::vector<CertificateFacts> read_certificate_facts(std::string_view pem) {
    const BioPointer reader(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    std::vector<CertificateFacts> all;
    while (const X509Pointer certificate{PEM_read_bio_X509(reader.get(), nullptr, no_passphrase, nullptr)}) {
        X509* found = certificate.get();
        all.push_back({.name = part_of(X509_get_subject_name(found), NID_commonName),
                       .organization = part_of(X509_get_subject_name(found), NID_organizationName),
                       .is_authority = X509_check_ca(found) != 0,
                       .issuer = part_of(X509_get_issuer_name(found), NID_commonName),
                       .from_s = seconds_of(X509_get0_notBefore(found)),
                       .until_s = seconds_of(X509_get0_notAfter(found)),
                       .hosts = hosts_of(found),
                       .fingerprint = fingerprint_of(found)});
    }
    ERR_clear_error();  // The end of the text is one.
    return all;
}

}  // namespace sandstore
