#include "apps/gateways/node_gates.h"

#include <gflags/gflags.h>

#include <stdexcept>

#include "apps/common/key_flags.h"
#include "apps/gateways/audit_webhook.h"
#include "apps/gateways/minio_mode.h"
#include "net/channel.h"
#include "net/sleep.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"
#include "services/access/frame_gate.h"
#include "services/access/web_sessions.h"
#include "services/oidc/providers.h"

DECLARE_string(cluster_key_file);
DECLARE_string(s3_listen);
DEFINE_string(identities, "required",
              "authentication mode with --cluster-key-file: required, or optional to accept clients without a key "
              "during rollout");
DEFINE_string(root_access_key, "", "additional access key ID for root, chosen by you");
DEFINE_string(root_secret_key, "",
              "secret for --root-access-key, at least 16 characters; prefer the environment variable");
DEFINE_string(root_secret_key_file, "", "file that contains the secret for --root-access-key");
DEFINE_bool(open_metrics, true, "serve /metrics without authentication");
DEFINE_string(audit_file, "",
              "audit log file, with one line for each requested change and each denied request; empty: no file");
DEFINE_string(audit_file_size, "64MiB", "rotate the audit log at this size; 0: never rotate");
DEFINE_uint32(audit_files, 20, "number of audit log files to keep");
DEFINE_string(audit_webhook, "", "URL to which audit records are posted as JSON arrays; empty: no webhook");

namespace sandstore {

namespace {

constexpr size_t kSecretBytesMin = 16;

const FlagRule kIdentitiesRule("identities", one_of({"optional", "required"}));
const FlagRule kAuditSizeRule("audit_file_size", size_between(0, uint64_t{1} << 40));
const FlagRule kAuditFilesRule("audit_files", number_between(2, 10'000));
const FlagRule kWebhookRule("audit_webhook", {"http://... or https://...", [](std::string_view url) {
                                                  return url.empty() || url.starts_with("http://") ||
                                                         url.starts_with("https://");
                                              }});

}  // namespace

std::optional<AccessKey> root_key_from_flags() {
    return access_key_of(FLAGS_root_access_key, FLAGS_root_secret_key, FLAGS_root_secret_key_file, "--root-");
}

std::vector<std::string_view> gate_flags() {
    return {"cluster_key_file", "identities", "root_access_key", "root_secret_key", "root_secret_key_file",
            "open_metrics",     "audit_file", "audit_file_size", "audit_files",     "audit_webhook"};
}

void read_gate_flags(NodeOptions* options) {
    if (FLAGS_cluster_key_file.empty()) return;
    options->identities = FLAGS_identities == "optional" ? IdentityUse::kOptional : IdentityUse::kRequired;
    options->open_metrics = FLAGS_open_metrics;
}

std::string problem_with_gate_flags() {
    try {
        if (!cluster_key_from_flags()) {
            // Whoever gave one of these believes that the node is closed.
            for (const std::string_view flag : gate_flags()) {
                if (flag == "cluster_key_file" || flag_source(flag) == "default") continue;
                if (flag.starts_with("root_") && !FLAGS_s3_listen.empty()) continue;  // It is for that port alone.
                return str_cat(flag_with_source(flag),
                               " needs --cluster-key-file; create one with `sandstore key cluster FILE`");
            }
        }
        const std::optional<AccessKey> root = root_key_from_flags();
        if (root && root->secret == "everybody-knows-this" && !FLAGS_cluster_key_file.empty()) {
            return "--root-secret-key is the publicly known secret from docker-compose.yaml; remove it or choose "
                   "another";
        }
        if (root && minio_mode().is_on && root->secret.size() >= kMinioPasswordBytesMin) return "";
        // Earlier releases counted blanks and byte-order marks, and a node that started with them must still start.
        const bool is_short =
            root && (root->legacy_secrets.empty() ? root->secret : root->legacy_secrets[0]).size() < kSecretBytesMin;
        return is_short ? "--root-secret-key must have at least 16 characters" : "";
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
}

NodeGates make_gates(EventRuntime& runtime, const NodeOptions& node) {
    GateOptions options{cluster_key_from_flags().value(), root_key_from_flags(),
                        node.identities == IdentityUse::kRequired};
    options.audit.node_id = node.node_id;
    options.audit.file = {FLAGS_audit_file, parse_size(FLAGS_audit_file_size).value(), FLAGS_audit_files};
    if (FLAGS_audit_webhook.starts_with("https://") && !program_security()) {
        throw std::runtime_error(
            "--audit-webhook with https:// needs --tls-ca, the CA that signed the webhook's certificate");
    }
    if (!FLAGS_audit_webhook.empty()) options.audit.webhook = make_audit_webhook(FLAGS_audit_webhook);
    const DelayedCalls::Sleep sleep = std::bind_front(sleep_on, runtime.base());
    const auto keeper = std::make_shared<Gatekeeper>(sleep, runtime.dispatcher(), std::move(options));
    keeper->set_providers(oidc::make_providers(runtime.base(), *keeper));
    WebSessions::Options signing{.cache = &keeper->cache(), .key = keeper->options().key};
    if (keeper->options().root) signing.root_keys.push_back(*keeper->options().root);
    const auto sessions = std::make_shared<WebSessions>(sleep, runtime.dispatcher(), std::move(signing));
    return {std::make_shared<FrameGate>(keeper), keeper, sessions};
}

}  // namespace sandstore
