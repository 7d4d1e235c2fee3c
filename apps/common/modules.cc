#include "apps/common/modules.h"

#include <array>

#include "runtime/text.h"
#include "runtime/version.h"

namespace sandstore {

namespace {

// What some builds have and others lack. modules_test.cc holds it against the modules themselves.
struct Belonging {
    std::string_view name;  // A flag of `sandstore node`, or a command.
    std::string_view option;
    std::string_view value;
};

constexpr Belonging kFlags[] = {
    {"etcd_endpoints", "DISCOVERY", "etcd"},
    {"etcd_ca", "DISCOVERY", "etcd"},
    {"etcd_cert", "DISCOVERY", "etcd"},
    {"etcd_key", "DISCOVERY", "etcd"},
    {"poll_interval", "DISCOVERY", "etcd"},
    {"auto_join", "DISCOVERY", "etcd"},
    {"join", "REPLICATOR", "raft"},
    {"rejoin", "REPLICATOR", "raft"},
    {"election_timeout", "REPLICATOR", "raft"},
    {"heartbeat_interval", "REPLICATOR", "raft"},
    {"election_priority", "REPLICATOR", "raft"},
    {"lease_reads", "REPLICATOR", "raft"},
    {"voters", "REPLICATOR", "raft"},
    {"copies", "REPLICATOR", "raft"},
    {"chunk_dirs", "CHUNK_STORE", "disk"},
    {"direct_writes", "CHUNK_STORE", "disk"},
    {"placement", "REPLICATOR", "raft"},
    {"chunk_memory", "CHUNK_STORE", "memory"},
    {"tls", "TLS", "on"},
    {"tls_ca", "TLS", "on"},
    {"tls_cert", "TLS", "on"},
    {"tls_key", "TLS", "on"},
    {"certs_dir", "TLS", "on"},
    {"tls_ca_key_file", "TLS", "on"},
    {"tls_cert_lifetime", "TLS", "on"},
    {"members_file", "TLS", "on"},
    {"encryption", "TLS", "on"},
    {"encryption_key", "TLS", "on"},
    {"encryption_key_file", "TLS", "on"},
    {"encryption_key_command", "TLS", "on"},
    {"encryption_former_key_file", "TLS", "on"},
    {"cluster_key_file", "TLS", "on"},
    {"identities", "TLS", "on"},
    {"root_access_key", "TLS", "on"},
    {"root_secret_key", "TLS", "on"},
    {"root_secret_key_file", "TLS", "on"},
    {"open_metrics", "TLS", "on"},
    {"http_data_api", "TLS", "on"},
    {"proxy_protocol_from", "TLS", "on"},
    {"forwarded_for_from", "TLS", "on"},
    {"audit_file", "TLS", "on"},
    {"audit_file_size", "TLS", "on"},
    {"audit_files", "TLS", "on"},
    {"audit_webhook", "TLS", "on"},
    {"s3_listen", "TLS", "on"},
    {"s3_journal_size", "TLS", "on"},
    {"s3_region", "TLS", "on"},
    {"s3_domain", "TLS", "on"},
    {"website_listen", "TLS", "on"},
    {"website_domain", "TLS", "on"},
    {"s3_inline_size", "TLS", "on"},
    {"s3_inline_memory", "TLS", "on"},
    {"s3_reclaim_delay", "TLS", "on"},
    {"s3_day", "TLS", "on"},
    {"s3_advertise", "TLS", "on"},
    {"s3_cache", "TLS", "on"},
    {"etcd_api_listen", "TLS", "on"},
    {"etcd_api_advertise", "TLS", "on"},
    {"etcd_api_progress_interval", "TLS", "on"},
    {"etcd_api_retention", "TLS", "on"},
    {"etcd_api_quota", "TLS", "on"},
    {"search_listen", "SEARCH", "on"},
    {"search_advertise", "SEARCH", "on"},
    {"search_threads", "SEARCH", "on"},
    {"search_cache", "SEARCH", "on"},
    {"search_buffer", "SEARCH", "on"},
    {"search_ocr", "SEARCH", "on"},
    {"search_tika_url", "SEARCH", "on"},
    {"search_embeddings_url", "SEARCH", "on"},
    {"search_embeddings_model", "SEARCH", "on"},
    {"search_embeddings_key_file", "SEARCH", "on"},
    {"search_embeddings_document_prefix", "SEARCH", "on"},
    {"search_embeddings_query_prefix", "SEARCH", "on"},
    {"search_embeddings_timeout", "SEARCH", "on"},
    {"access_log", "TOOLS", "all"},
    {"otlp_endpoint", "TOOLS", "all"},
    {"otlp_sample", "TOOLS", "all"},
    {"trace_file", "TRACE", "on"},
    {"trace_content", "TRACE", "on"},
};

constexpr Belonging kCommands[] = {
    {"cluster init", "DISCOVERY", "etcd"},
    {"cluster recover", "REPLICATOR", "raft"},
    {"trace", "TRACE", "on"},
    {"demo", "TOOLS", "all"},
    {"top", "TOOLS", "all"},
    {"requests", "TOOLS", "all"},
    {"doctor", "TOOLS", "all"},
    {"fsck", "TOOLS", "all"},
    {"backup", "TOOLS", "all"},
    {"bench", "TOOLS", "all"},
    {"lock", "TOOLS", "all"},
    {"mount", "MOUNT", "fuse"},
    {"umount", "MOUNT", "fuse"},
    {"cert", "TLS", "on"},
    {"s3", "TLS", "on"},
    {"migrate", "TLS", "on"},
    {"server", "TLS", "on"},
    {"user", "TLS", "on"},
    {"group", "TLS", "on"},
    {"key", "TLS", "on"},
    {"limit", "TLS", "on"},
    {"provider", "TLS", "on"},
    {"whoami", "TLS", "on"},
    {"init", "TLS", "on"},
    {"join", "TLS", "on"},
    {"leave", "TLS", "on"},
    {"cluster rotate-keys", "TLS", "on"},
    {"token", "TLS", "on"},
    {"login", "TLS", "on"},
    {"logout", "TLS", "on"},
    {"env", "TLS", "on"},
    {"audit", "TLS", "on"},
    {"search", "SEARCH", "on"},
    {"index", "SEARCH", "on"},
    {"policy add", "TLS", "on"},
    {"policy set", "TLS", "on"},
    {"policy list", "TLS", "on"},
    {"policy show", "TLS", "on"},
    {"policy remove", "TLS", "on"},
};

// Empty when this build has it.
std::string why_absent(const Belonging& belonging) {
    for (const Module* module : modules()) {
        if (module->option != belonging.option || module->value == belonging.value) continue;
        return str_cat("needs ", belonging.option, "=", belonging.value, "; this build has ", module->value);
    }
    return "";
}

}  // namespace

std::span<const Module* const> modules() {
    static const std::array<const Module*, 9> kModules = {
        &communicator_module(), &discovery_module(), &replicator_module(), &chunk_store_module(), &trace_module(),
        &tools_module(),        &mount_module(),     &tls_module(),        &search_module()};
    return kModules;
}

std::vector<AbsentFlag> absent_node_flags() {
    std::vector<AbsentFlag> absent;
    for (const Belonging& flag : kFlags) {
        if (std::string why = why_absent(flag); !why.empty()) absent.push_back({flag.name, std::move(why)});
    }
    return absent;
}

std::string why_command_is_absent(std::string_view command) {
    for (const Belonging& belonging : kCommands) {
        if (belonging.name == command) return why_absent(belonging);
    }
    return "";
}

}  // namespace sandstore
