#include "services/crypto/revocation.h"

#include <openssl/pem.h>

#include "net/tls/openssl_objects.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"

namespace sandstore {
namespace {

using CrlPointer = std::unique_ptr<X509_CRL, OpensslFree<X509_CRL_free>>;
using RevokedPointer = std::unique_ptr<X509_REVOKED, OpensslFree<X509_REVOKED_free>>;
using TimePointer = std::unique_ptr<ASN1_TIME, OpensslFree<ASN1_STRING_free>>;

BioPointer reading(std::string_view text) {
    return BioPointer(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

X509Pointer first_certificate(std::string_view pem) {
    return X509Pointer(PEM_read_bio_X509(reading(pem).get(), nullptr, no_passphrase, nullptr));
}

struct InfosFree {
    void operator()(STACK_OF(X509_INFO) * infos) const { sk_X509_INFO_pop_free(infos, X509_INFO_free); }
};
using InfosPointer = std::unique_ptr<STACK_OF(X509_INFO), InfosFree>;

CrlPointer new_list(X509* authority) {
    CrlPointer list(X509_CRL_new());
    X509_CRL_set_version(list.get(), X509_CRL_VERSION_2);
    X509_CRL_set_issuer_name(list.get(), X509_get_subject_name(authority));
    return list;
}

// The authority key identifier tells the lists of two CAs with one name apart.
bool name_signing_key(X509_CRL* list, X509* authority) {
    const ASN1_OCTET_STRING* key_id = X509_get0_subject_key_id(authority);
    if (key_id == nullptr) return true;
    const std::unique_ptr<AUTHORITY_KEYID, OpensslFree<AUTHORITY_KEYID_free>> value(AUTHORITY_KEYID_new());
    if (!value) return false;
    value->keyid = ASN1_OCTET_STRING_dup(key_id);
    return X509_CRL_add1_ext_i2d(list, NID_authority_key_identifier, value.get(), 0, X509V3_ADD_REPLACE) == 1;
}

bool add(X509_CRL* list, X509* revoked, const ASN1_TIME* now) {
    X509_REVOKED* known = nullptr;
    if (X509_CRL_get0_by_serial(list, &known, X509_get_serialNumber(revoked)) == 1) return true;
    RevokedPointer entry(X509_REVOKED_new());
    return X509_REVOKED_set_serialNumber(entry.get(), X509_get_serialNumber(revoked)) == 1 &&
           X509_REVOKED_set_revocationDate(entry.get(), const_cast<ASN1_TIME*>(now)) == 1 &&
           X509_CRL_add0_revoked(list, entry.release()) == 1;
}

template <auto Write>
std::string pem_of(auto* object) {
    const BioPointer bio(BIO_new(BIO_s_mem()));
    if (!bio || Write(bio.get(), object) != 1) return "";
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &bytes);
    return std::string(bytes, static_cast<size_t>(size));
}

}  // namespace

std::string with_revoked(std::string_view authority_file, std::string_view authority_key, std::string_view revoked,
                         int64_t now_s, std::string* error) {
    const KeyPointer key(PEM_read_bio_PrivateKey(reading(authority_key).get(), nullptr, no_passphrase, nullptr));
    const X509Pointer authority = key ? certificate_with_key(authority_file, key.get()) : nullptr;
    const X509Pointer certificate = first_certificate(revoked);
    ERR_clear_error();
    if (!authority || !key || !certificate) {
        *error = certificate ? "cannot read the CA files" : "the file contains no certificate";
        return "";
    }
    if (X509_verify(certificate.get(), X509_get0_pubkey(authority.get())) != 1) {
        ERR_clear_error();
        *error = "the certificate was not signed by this CA";
        return "";
    }
    // Peers would reject the list, and with it every certificate of this CA.
    if ((X509_get_key_usage(authority.get()) & KU_CRL_SIGN) == 0) {
        *error = "the CA certificate lacks the key usage cRLSign, so it cannot revoke certificates; replace the CA";
        return "";
    }
    // Other authorities, and their lists, stay as they are.
    const InfosPointer parts(PEM_X509_INFO_read_bio(reading(authority_file).get(), nullptr, no_passphrase, nullptr));
    ERR_clear_error();
    CrlPointer list;
    std::string certificates;
    std::string lists;
    for (int i = 0; i < sk_X509_INFO_num(parts.get()); i++) {
        const X509_INFO* part = sk_X509_INFO_value(parts.get(), i);
        if (part->x509 != nullptr) certificates += pem_of<PEM_write_bio_X509>(part->x509);
        if (part->crl == nullptr) continue;
        if (X509_NAME_cmp(X509_CRL_get_issuer(part->crl), X509_get_subject_name(authority.get())) == 0 &&
            X509_CRL_verify(part->crl, key.get()) == 1) {
            list.reset(X509_CRL_dup(part->crl));
        } else {
            lists += pem_of<PEM_write_bio_X509_CRL>(part->crl);
        }
    }
    ERR_clear_error();
    if (!list) list = new_list(authority.get());
    const TimePointer now(ASN1_TIME_set(nullptr, now_s));
    const bool made = add(list.get(), certificate.get(), now.get()) && name_signing_key(list.get(), authority.get()) &&
                      X509_CRL_set1_lastUpdate(list.get(), now.get()) == 1 &&
                      X509_CRL_set1_nextUpdate(list.get(), X509_get0_notAfter(authority.get())) == 1 &&
                      X509_CRL_sort(list.get()) == 1 &&
                      X509_CRL_sign(list.get(), key.get(), signature_digest(key.get())) > 0;
    if (!made) *error = str_cat("cannot sign the certificate revocation list: ", openssl_error());
    return made ? certificates + pem_of<PEM_write_bio_X509_CRL>(list.get()) + lists : "";
}

}  // namespace sandstore
