#include "apps/gateways/node_https.h"

#include <gflags/gflags.h>

#include "actors/cluster/identity.h"
#include "apps/common/files.h"
#include "apps/common/security_flags.h"
#include "apps/gateways/minio_mode.h"
#include "net/certificate_watch.h"
#include "net/sleep.h"
#include "net/tls/public_tls.h"
#include "runtime/async/job_runner.h"
#include "runtime/event_runtime.h"
#include "runtime/input_text.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/crypto/certificate_facts.h"

DEFINE_string(certs_dir, "",
              "directory with public.crt and private.key for HTTPS, and a subdirectory for each further certificate; "
              "empty: use only --tls-cert");

namespace sandstore {
namespace {

constexpr uint64_t kPublicCertificateLookUs = 2'000'000;

std::string& https_flag_problem() {
    static std::string problem;
    return problem;
}

// The hosts of `sandstore server URL...` use TLS among themselves, while their clients have MinIO's rules.
bool has_tls_only_for_peers() {
    return minio_mode().is_on && minio_mode().is_shared;
}

// Accepts plain HTTP, and HTTPS with the node's own certificate.
class OptionalHttps final : public Security {
 public:
    explicit OptionalHttps(std::shared_ptr<Security> cluster) : cluster_(std::move(cluster)) {}

    Use use() const override { return Use::kOptional; }
    std::unique_ptr<Channel> open(int socket, Side side) override { return cluster_->open(socket, side); }
    bufferevent* http_client(event_base* base) override { return cluster_->http_client(base); }
    Files look_at_files() override { return cluster_->look_at_files(); }

 private:
    const std::shared_ptr<Security> cluster_;
};

}  // namespace

void read_https_flags(NodeOptions* options) {
    if (has_tls_only_for_peers() && security_from_flags(&https_flag_problem()))
        options->https = std::make_shared<OptionalHttps>(program_security());
    if (FLAGS_certs_dir.empty()) return;
    security_from_flags(&https_flag_problem());
    if (!https_flag_problem().empty()) return;
    // MinIO serves no plain HTTP once it has a certificate.
    const std::shared_ptr<Security> cluster = has_tls_only_for_peers() ? nullptr : program_security();
    const bool refuses_http = minio_mode().is_on && !cluster;
    // A browser's certificate must not cost the cluster a member, so only a new node refuses to start.
    const bool is_member = options->was_member || exists(str_cat(options->data_directory, "/", kIdentityFile));
    std::string problem;
    options->https = make_public_tls({FLAGS_certs_dir, cluster, refuses_http, is_member}, &problem);
    if (!options->https) https_flag_problem() = problem;  // Otherwise watch_public_certificates() reports it.
    std::string ignored;
    const std::vector<CertificateFacts> chain =
        read_certificate_facts(read_pem_file(FLAGS_certs_dir + "/public.crt", &ignored).value_or(""));
    if (chain.empty()) return;
    // Wildcards and further certificates may be for websites, whose names the console must refuse.
    for (const std::string& name : chain.front().hosts) {
        if (name.find('*') == std::string::npos) options->http_hosts.push_back(name);
    }
}

std::string problem_with_https_flags() {
    return https_flag_problem();
}

Task<> watch_public_certificates(EventRuntime& runtime, std::shared_ptr<Security> https) {
    if (FLAGS_certs_dir.empty()) co_return;
    Dispatcher& dispatcher = runtime.dispatcher();
    const auto pause = [&] { return sleep_on(runtime.base(), kPublicCertificateLookUs); };
    const auto round = [&]() -> Task<std::string> {
        const Security::Files files = https->look_at_files();
        const uint64_t now_us = dispatcher.wall_us();
        if (files.changed)
            dispatcher.logger().write(LogLevel::kInfo, now_us, "main", "Reloaded the certificates of --certs-dir", {});
        pb::ReportedProblem expiry = certificate_expiry_report(files.expires_us, now_us);
        expiry.set_subject("--certs-dir");
        expiry.set_detail("in --certs-dir " + expiry.detail());
        dispatcher.send(pb::ACTOR_STATUS, message_of(std::move(expiry)));
        co_return files.problem;
    };
    const Task<> running = run_job(dispatcher, {"certificate_reload", pause, round});
    co_await running;
}

}  // namespace sandstore
