#include "apps/gateways/audit_webhook.h"

#include <memory>
#include <utility>

#include "net/curl/response_policy.h"
#include "net/curl/service_client.h"
#include "net/tls/pem_files.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kAuditWebhookTimeoutMs = 2'000;

struct AuditWebhook {
    // The files are read again each time, because a node renews its certificate while it runs.
    std::string post(const std::string& json) {
        std::string error;
        const std::string ca = ca_file.empty() ? "" : read_pem_file(ca_file, &error).value_or("");
        if (url.starts_with("https:") && ca.empty())
            return str_cat("audit webhook: cannot read ", ca_file, ": ", error);
        const ServiceResponse response = client.send({.method = "POST",
                                                      .url = url,
                                                      .headers = {{"content-type", "application/json"}},
                                                      .body = json,
                                                      .timeout_ms = kAuditWebhookTimeoutMs,
                                                      .is_direct = true,
                                                      .only_ca = ca,
                                                      .prepare_tls = [this](void* tls) { add_certificate(tls); },
                                                      .skips_name_check = true});
        // No line may be dropped, so even a refusal that is not transient is repeated.
        if (classify_response(response).kind == ResponseClass::kSuccess) return "";
        return "audit webhook: " + describe_failure(response);
    }

    // If this fails, a server that demands the certificate reports it.
    void add_certificate(void* tls) const {
        auto* context = static_cast<SSL_CTX*>(tls);
        if (!certificate_file.empty() && load_certificate_file(context, certificate_file).empty())
            load_private_key_file(context, key_file);
    }

    std::string url;
    const std::string ca_file = flag_value("tls_ca");
    const std::string certificate_file = flag_value("tls_cert");
    const std::string key_file = flag_value("tls_key");
    ServiceClient client;
};

}  // namespace

std::function<std::string(const std::string& json)> make_audit_webhook(std::string url) {
    const auto webhook = std::make_shared<AuditWebhook>();
    webhook->url = std::move(url);
    return std::bind_front(&AuditWebhook::post, webhook);
}

}  // namespace sandstore
