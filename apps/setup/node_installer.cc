#include "apps/setup/node_installer.h"

#include <fcntl.h>
#include <gflags/gflags.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <set>

#include "actors/chunk/disk_mark.h"
#include "actors/cluster/member_record.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/common/settings_file.h"
#include "apps/common/volatile_storage.h"
#include "apps/minio/drive_contents.h"
#include "apps/minio/drives_host.h"
#include "apps/minio/mounts.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/first_drive.h"
#include "apps/setup/node_upkeep.h"
#include "apps/setup/service_limits.h"
#include "apps/setup/setup_commands.h"
#include "apps/terminal/units.h"
#include "client/client.h"
#include "net/listener.h"
#include "net/tls/public_tls.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "services/crypto/certificate_chain.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/node_certificate.h"

DECLARE_string(data_dir);
DECLARE_string(settings_file);
DECLARE_string(tls_cert_lifetime);
DEFINE_bool(start_service, true, "enable and start sandstore.service, if the machine has it");

namespace sandstore {
namespace {

constexpr int64_t kRefreshedCertificateS = 86'400;
constexpr const char* kListenFlags[] = {"listen",          "http_listen",   "s3_listen",
                                        "etcd_api_listen", "search_listen", "website_listen"};
constexpr uint64_t kFreeBytesMin = uint64_t{64} << 20;
constexpr size_t kHostsThatServeWithoutOne = 3;
constexpr uint16_t kUnprivilegedPortMin = 1024;
constexpr const char* kInputFileFlags[] = {"encryption_key_file", "encryption_former_key_file", "root_secret_key_file",
                                           "search_embeddings_key_file"};

std::filesystem::path chosen_settings_path() {
    return std::filesystem::absolute(FLAGS_settings_file.empty() ? default_settings_path() : FLAGS_settings_file)
        .lexically_normal();
}

FileDescriptor lock_settings_directory() {
    ::umask(022);  // The service's user must be able to pass through new directories.
    const std::string directory = chosen_settings_path().parent_path();
    std::error_code error;
    std::filesystem::create_directories(directory, error);
    if (error || ::access(directory.c_str(), W_OK) != 0) {
        throw std::runtime_error(str_cat("cannot write to ", directory, ": ",
                                         error ? error.message() : std::strerror(errno),
                                         "; use sudo, or choose other places with --settings-file and --data-dir"));
    }
    FileDescriptor lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (::flock(lock.number(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        throw std::runtime_error(str_cat("another `sandstore init`, `join` or `leave` is working in ", directory));
    return lock;
}

bool has_privileged_port(const NodeSettings& settings) {
    return std::ranges::any_of(kListenFlags, [&](const char* flag) {
        std::string ignored;
        const uint16_t port = parse_listen_address(settings.get(flag), &ignored).value_or(HostPort()).port;
        return port != 0 && port < kUnprivilegedPortMin;
    });
}

// A new file system has lost+found, and a node that failed to start leaves its lock.
bool holds_data(const std::string& directory) {
    if (!exists(directory)) return false;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
        const std::string name = entry.path().filename();
        if (name != "lost+found" && name != "LOCK" && name != kNewDiskFile) return true;
    }
    return false;
}

}  // namespace

NodeInstaller::NodeInstaller()
    : lock_(lock_settings_directory()),
      settings_(chosen_settings_path()),
      is_default_(settings_.path() == default_settings_path()),
      service_(is_default_ && geteuid() == 0 ? find_system_user("sandstore") : std::nullopt),
      has_systemd_(is_default_ && geteuid() == 0 && service_property("LoadState") == "loaded") {
    if (replicator_module().value == "noop") throw std::runtime_error("needs REPLICATOR=raft; this build has noop");
    if (has_systemd_ && !service_)
        throw std::runtime_error("the user sandstore does not exist; run `systemd-sysusers` first");
    if (!settings_.is_complete()) settings_.refuse_manual_setup();
    settings_.set_default("data_dir", FLAGS_data_dir);
}

std::string NodeInstaller::path_of(std::string_view name) const {
    return std::filesystem::path(settings_.path()).replace_filename(name);
}

std::string NodeInstaller::cluster_key_path() const {
    return settings_.get("cluster_key_file").empty() ? path_of("cluster.key") : settings_.get("cluster_key_file");
}

std::vector<std::string> NodeInstaller::node_addresses(std::string_view flag) const {
    if (settings_.drives().empty()) return {settings_.get(flag)};
    std::string error;
    const std::optional<HostPort> first = parse_listen_address(settings_.get(flag), &error);
    if (!first) throw std::runtime_error(error);
    std::vector<std::string> addresses;
    for (uint32_t number = 1; number <= settings_.drives().size(); ++number)
        addresses.push_back(to_string(address_of_drive(*first, number)));
    return addresses;
}

std::vector<std::string> NodeInstaller::data_directories() const {
    if (!settings_.drives().empty()) return settings_.drives();
    std::vector<std::string> directories = split_servers(settings_.get("chunk_dirs"));
    directories.push_back(settings_.get("data_dir"));
    return directories;
}

std::vector<std::string> NodeInstaller::further_log_directories() const {
    std::vector<std::string> directories = {settings_.get("log_dir")};
    for (const char* flag : {"access_log", "audit_file", "trace_file"})
        directories.push_back(std::filesystem::path(settings_.get(flag)).parent_path());
    std::vector<std::string> covered = data_directories();
    covered.insert(covered.end(), {"/var/lib/sandstore", "/var/log/sandstore", "/dev", "/proc"});
    std::erase_if(directories, [&](const std::string& directory) {
        return directory.empty() || std::ranges::any_of(covered, [&](const std::string& top) {
                   return is_within_directory(directory, top);
               });
    });
    return directories;
}

void NodeInstaller::choose_names(const std::string& own_host) {
    const std::string name = machine_name();
    settings_.set_default("node_id", name.substr(0, name.find('.')));
    if (const std::string id = settings_.get("node_id"); !is_node_name(settings_.first_node()) || id == "localhost")
        throw std::runtime_error(str_cat("\"", id, "\" cannot be the ID of a node; choose one with --node-id"));
    if (const std::string roles = settings_.get("roles");
        !roles.empty() && roles.find("coordination") == std::string::npos)
        settings_.set("search_listen", "");  // The node would refuse to start with it.
    for (const char* flag : kListenFlags) {
        if (command_takes_flag(flag)) settings_.set_default(flag, flag_value(flag));
    }
    std::string error;
    std::optional<HostPort> address = parse_listen_address(settings_.get("listen"), &error);
    if (!address) throw std::runtime_error(error);
    if (address->host.empty() || address->host == "0.0.0.0" || address->host == "::") address->host = own_host;
    settings_.set_default("advertise", to_string(*address));
    address = parse_address(settings_.get("advertise"), &error);
    if (!address || address->host == "0.0.0.0" || address->host == "::")
        throw std::runtime_error("cannot tell how other nodes reach this machine; set --advertise=HOST:PORT");
    for (const std::string& host : {address->host, name}) {
        if (host.find('.') != std::string::npos && !numeric_address({host, 0})) settings_.add_http_hosts(host);
    }
}

void NodeInstaller::refuse_existing_data() const {
    for (const std::string& directory : data_directories()) {
        if (!holds_data(directory)) continue;
        if (exists(path_of("node/members"))) {
            throw std::runtime_error(str_cat("this machine was a node, and has lost its settings. Restore ",
                                             settings_.path(), ", or run `", command("leave"), "` and empty ",
                                             directory, ". Nothing was changed"));
        }
        if (!settings_.drives().empty()) check_new_drive(directory);
        throw std::runtime_error(
            str_cat(directory,
                    " is not empty, and nothing was changed. Choose another --data-dir; if it holds a single node's "
                    "data, `sandstore init --adopt` makes that node the first of a cluster"));
    }
}

void NodeInstaller::check_new_drive(const std::string& directory) const {
    if (holds_data(directory)) throw std::runtime_error(str_cat(directory, " is not empty, and nothing was changed"));
    if (const std::string why = missing_mount(directory); !why.empty() && !exists(new_drive_mark(directory))) {
        throw std::runtime_error(str_cat("cannot use ", directory, ": ", why,
                                         ". Mount it, or to use it as it is, run `touch ", new_drive_mark(directory),
                                         "`. Nothing was changed"));
    }
    if (service_) ServiceAccess(*service_, has_systemd_).check_reachable(directory);
}

void NodeInstaller::prepare_new_drive(const std::string& directory) const {
    make_directory(directory);
    mark_drive_new(directory);
    give_to_service(new_drive_mark(directory));
}

void NodeInstaller::allow_directories() const {
    if (!has_systemd_) return;
    std::vector<std::string> writable = data_directories();
    for (const std::string& directory : further_log_directories()) writable.push_back(directory);
    allow_service_directories(writable, settings_.drives().empty() ? settings_.get("data_dir") : "");
}

// Only a restart gives the service access to the new directories, and redistributes the memory.
bool NodeInstaller::add_drives(const std::vector<std::string>& arguments) {
    const NodeSettings before = settings_;
    const bool had_drives = !before.drives().empty();
    const std::vector<std::string> added = settings_.add_drives(arguments);
    if (added.empty()) return false;
    for (const std::string& directory : added) check_new_drive(directory);
    if (!had_drives) check_node_can_become_drive(before);
    std::string ignored;
    const std::vector<KnownMember> members =
        members_in_text(read_settings_text(settings_.get("members_file"), &ignored).value_or(""));
    if (members.size() + added.size() > kDrivesMax) throw std::runtime_error(too_many_drives());
    const bool restarts = has_systemd_ && FLAGS_start_service && service_property("ActiveState") == "active";
    std::set<std::string> hosts;
    for (const KnownMember& member : members) hosts.insert(member.address.substr(0, member.address.rfind(':')));
    std::vector<std::string> may_stop = {"health", "--maintenance", "--wait=1m"};
    if (had_drives) may_stop.emplace_back("--whole-host");
    if (restarts && hosts.size() >= kHostsThatServeWithoutOne && !run_on_node(may_stop)) {
        throw std::runtime_error(
            "this host has to restart for new drives, but may not stop now; `sandstore status` says why. Nothing was "
            "changed. With --no-start, you choose when to restart it");
    }
    if (!had_drives) {
        const std::string own_path = label_node_as_drive(settings_, settings_.drives().front());
        for (const std::string& path : {own_path + "/drive.json", own_path}) give_to_service(path);
    }
    for (const std::string& directory : added) prepare_new_drive(directory);
    allow_directories();
    write_settings();
    if (restarts && run_program({"systemctl", "daemon-reload"}, &ignored)) control_service({"restart"});
    if (!restarts) std::puts("The new drives join at the next start of this host's service.");
    return true;
}

void NodeInstaller::check_machine() const {
    std::vector<FileDescriptor> sockets;
    for (const std::string& directory : settings_.drives()) check_new_drive(directory);
    const std::vector<std::string> of_nodes = node_addresses("listen");
    for (size_t i = 1; i < of_nodes.size(); ++i) {
        if (std::string error; !sockets.emplace_back(open_listening_socket(of_nodes[i], &error)).open())
            throw std::runtime_error(
                str_cat(error, "; each drive needs a port, so choose another first one with --listen"));
    }
    for (std::string flag : kListenFlags) {
        std::string error;
        if (settings_.get(flag).empty() ||
            sockets.emplace_back(open_listening_socket(settings_.get(flag), &error)).open())
            continue;
        std::ranges::replace(flag, '_', '-');
        throw std::runtime_error(str_cat(error, "; choose another address with --", flag));
    }
    for (const std::string& directory : data_directories()) {
        std::filesystem::path existing = std::filesystem::absolute(directory);
        while (!std::filesystem::exists(existing)) existing = existing.parent_path();
        // A member counts for write quorums, so a full one would stop a cluster of one.
        if (std::filesystem::space(existing).available < kFreeBytesMin)
            throw std::runtime_error(
                str_cat(directory, " has less than 64 MiB free; free some space, or choose another directory"));
        struct stat facts {};
        if (service_ && holds_data(directory) && ::stat(directory.c_str(), &facts) == 0 &&
            facts.st_uid != service_->uid) {
            const std::string top =
                directory.ends_with("/.sandstore/node") ? directory.substr(0, directory.rfind('/')) : directory;
            throw std::runtime_error(
                str_cat("the node will run as the user sandstore; first run `chown -R sandstore: ", top, "`"));
        }
    }
    const std::string certificates = settings_.get("certs_dir");
    if (std::string error; !certificates.empty() && !make_public_tls({certificates, nullptr}, &error))
        throw std::runtime_error(error);
    if (!service_) return;
    if (has_systemd_) check_environment_file_syntax(settings_.path(), settings_.original_text());
    const ServiceAccess access(*service_, has_systemd_);
    // install() gives the data directories and the cluster key to the service.
    for (const std::string& directory : data_directories()) access.check_reachable(directory);
    access.check_reachable(cluster_key_path());
    for (const std::string& directory : further_log_directories()) access.check_writable(directory);
    for (const char* flag : kInputFileFlags) {
        if (!settings_.get(flag).empty()) access.check_readable(settings_.get(flag));
    }
    if (certificates.empty()) return;
    for (const std::string& place : certificate_directories(certificates)) {
        for (const char* name : {"/public.crt", "/private.key"}) access.check_readable(place + name);
    }
}

void NodeInstaller::give_to_service(const std::string& path) const {
    if (service_ && ::lchown(path.c_str(), service_->uid, service_->gid) != 0)
        throw std::runtime_error(str_cat("cannot give ", path, " to the user sandstore: ", std::strerror(errno)));
}

void NodeInstaller::make_directory(const std::string& path) const {
    if (const std::error_code error = create_private_directory(path))
        throw std::runtime_error(str_cat("cannot create ", path, ": ", error.message()));
    if (!holds_data(path)) give_to_service(path + "/");
}

void NodeInstaller::install(const ClusterSecrets& secrets) {
    struct KeyFile {
        std::string_view flag;
        std::string path;
        std::string content;
    };
    std::vector<KeyFile> files = {{"tls_ca_key_file", path_of("ca.key"), secrets.authority.key},
                                  {"tls_ca", path_of("ca.crt"), secrets.authority.certificate},
                                  {"cluster_key_file", cluster_key_path(), secrets.cluster_key}};
    if (secrets.root && settings_.get("root_access_key").empty()) {
        settings_.set("root_access_key", secrets.root->id);
        files.push_back({"root_secret_key_file", path_of("root.secret"), secrets.root->secret + "\n"});
    }
    for (const KeyFile& file : files) {
        std::string ignored;
        const std::string present =
            read_input_bytes(file.path, file.content.size() + kKeyInputBytesMax, &ignored).value_or("");
        if (!exists(file.path) || parse_key_text(present).key == parse_key_text(file.content).key) continue;
        throw std::runtime_error(
            str_cat(file.path, " belongs to another cluster, and nothing was changed; move it away first"));
    }
    for (const std::string& directory : data_directories()) make_directory(directory);
    for (const std::string& directory : settings_.drives()) prepare_new_drive(directory);
    for (const std::string& directory : further_log_directories()) {
        if (service_ && !exists(directory)) make_directory(directory);
    }
    const std::string logs = is_default_ && geteuid() == 0 ? "/var/log/sandstore" : path_of("log");
    make_directory(logs);
    settings_.set_default("audit_file", logs + "/audit");
    const std::string pending = path_of(secrets.are_received ? kPendingJoin : kPendingInit);
    throw_if_problem(replace_file(pending, secrets.authority.certificate, 0644));
    for (const KeyFile& file : files) {
        if (!exists(file.path))
            throw_if_problem(file.flag == "tls_ca" ? replace_file(file.path, file.content, 0644)
                                                   : write_secret_file(file.path, file.content));
        give_to_service(file.path);
        settings_.set(file.flag, file.path);
    }
    warn_if_volatile("the CA's key and the settings", path_of("ca.key"));
    warn_if_volatile("the cluster key", cluster_key_path());
    if (const std::string master = settings_.get("encryption_key_file"); !risk_of_key_file(master, "").empty())
        warn_if_volatile("the master key", master);
    make_directory(path_of("node"));
    write_certificate_of_node(secrets.authority);
    settings_.set("members_file", path_of("node/members"));
    allow_directories();
    write_settings();
    std::filesystem::remove(pending);
}

// The service can write only to node/, because root's commands trust the settings file. So the files that a key
// rotation replaces move there, and links keep their names. Returns whether any has moved.
bool NodeInstaller::make_keys_replaceable() const {
    bool has_moved = false;
    for (const std::string name : {"ca.crt", "ca.key", "cluster.key"}) {
        const std::string path = path_of(name), inside = "node/" + name + ".current", link = path + ".link";
        if (!service_ || !std::filesystem::is_regular_file(std::filesystem::symlink_status(path))) continue;
        // Every user may read ca.crt.
        std::filesystem::permissions(path_of("node"), static_cast<std::filesystem::perms>(0711));
        for (const std::string& leftover : {path_of(inside), link}) std::filesystem::remove(leftover);
        std::error_code error;
        std::filesystem::create_hard_link(path, path_of(inside), error);
        if (error || sync_directory_of(path_of(inside)) != 0) continue;  // As for a mounted file, which must stay.
        std::filesystem::create_symlink(inside, link);
        std::filesystem::rename(link, path);
        has_moved = true;
    }
    return has_moved;
}

void NodeInstaller::refresh_keys(const ClusterSecrets& secrets) {
    const ClusterKey received = KeyRing::parse(secrets.cluster_key).cluster_key();
    if (std::ranges::count(received.accepted(0), key_ring_at(cluster_key_path()).oldest_id(), &ClusterKey::id) == 0)
        throw std::runtime_error("the token is for another cluster of the same name, and nothing was changed");
    const auto store = [this](const char* flag, const std::string& text, mode_t mode) {
        const std::string path = behind_link(settings_.get(flag));
        throw_if_problem(replace_file(path, text, mode));
        give_to_service(path);
    };
    std::string certificate = pem_in(settings_.get("tls_cert"));
    if (!verify_certificate(certificate, secrets.authority.certificate, CertificateUse::kAny, std::nullopt).empty()) {
        const std::vector<CertificateFacts> old = read_certificate_facts(certificate);
        if (old.empty())
            throw std::runtime_error("the node's certificate is damaged; empty it, and run `sandstore init`");
        std::string error;
        const int64_t now_s = std::time(nullptr);
        // The node extends it when it starts.
        const std::optional<Certificate> issued =
            sign_node_key(secrets.authority, settings_.get("node_id"), old[0].hosts, pem_in(settings_.get("tls_key")),
                          now_s - kRefreshedCertificateS, now_s + kRefreshedCertificateS, &error);
        if (!issued) throw std::runtime_error(error);
        certificate = issued->certificate;
    }
    store("tls_ca_key_file", secrets.authority.key, 0600);
    store("tls_ca", secrets.authority.certificate, 0644);
    store("cluster_key_file", secrets.cluster_key, 0600);
    throw_if_problem(replace_file(settings_.get("tls_cert"), certificate, 0644));
    give_to_service(settings_.get("tls_cert"));
    const bool has_restarted = FLAGS_start_service && control_service({"restart"});
    std::printf("%s has the cluster's current keys. %s\n", settings_.get("node_id").c_str(),
                has_restarted ? "The service was restarted." : "Restart the node.");
}

bool NodeInstaller::replace_lost_certificate() {
    const std::string prefix = path_of("node/" + settings_.get("node_id"));
    std::string error;
    if (settings_.get("tls_cert") != prefix + ".crt" ||
        (exists(prefix + ".crt") && std::filesystem::file_size(prefix + ".crt") > 0))
        return false;
    const std::optional<Certificate> authority = read_certificate(path_of("ca"), &error);
    if (!authority) throw std::runtime_error(str_cat("cannot replace ", prefix, ".crt: ", error));
    for (const char* extension : {".key", ".crt"}) std::filesystem::remove(prefix + extension);
    write_certificate_of_node(*authority);
    std::printf("Replaced the lost certificate %s.crt.\n", prefix.c_str());
    return true;
}

void NodeInstaller::write_certificate_of_node(const Certificate& authority) {
    const std::string prefix = path_of("node/" + settings_.get("node_id"));
    const std::string lifetime = settings_.get("tls_cert_lifetime");
    const uint64_t lifetime_us = parse_duration_us(lifetime.empty() ? FLAGS_tls_cert_lifetime : lifetime).value_or(0);
    std::vector<std::string> hosts = split_servers(settings_.get("http_hosts"));
    for (const std::string& address : machine_addresses()) hosts.push_back(address);
    hosts.push_back(machine_name());
    const NodeCertificateWanted wanted{settings_.get("node_id"), certificate_hosts(settings_.get("advertise"), hosts),
                                       static_cast<int64_t>(lifetime_us / 1'000'000)};
    std::string error;
    const std::optional<Certificate> present = read_certificate(prefix, &error);
    const std::optional<Certificate> issued =
        renewed_node_certificate(authority, present.value_or(Certificate()), wanted, std::time(nullptr), &error);
    if (!issued) throw std::runtime_error(str_cat(prefix, ".crt: ", error));
    if (!present) throw_if_problem(write_certificate(prefix, *issued));
    settings_.set("tls_cert", prefix + ".crt");
    settings_.set("tls_key", prefix + ".key");
    for (const char* flag : {"tls_cert", "tls_key"}) give_to_service(settings_.get(flag));
}

// The service's group may read the file, so that the backup service finds the cluster too.
void NodeInstaller::write_settings() const {
    const std::string& path = settings_.path();
    if (!settings_.original_text().empty()) {
        std::string backup = path + ".old";
        for (int number = 2; exists(backup); ++number) backup = str_cat(path, ".old", number);
        throw_if_problem(write_secret_file(backup, settings_.original_text()));
    }
    throw_if_problem(replace_file(path, settings_.text(), service_ ? 0640 : 0600));
    if (service_ && ::chown(path.c_str(), 0, service_->gid) != 0)
        throw std::runtime_error(str_cat("cannot give ", path, " to the group sandstore: ", std::strerror(errno)));
    std::printf("Set up %s at %s for the cluster %s. Its settings are in %s.\n", settings_.get("node_id").c_str(),
                settings_.get("advertise").c_str(), settings_.get("cluster_id").c_str(), path.c_str());
}

std::string NodeInstaller::start_command() const {
    if (has_systemd_) return "systemctl enable --now sandstore";
    std::string node = "sandstore node --settings-file=" + settings_.path();
    if (!service_) return node;
    if (!has_privileged_port(settings_)) return "runuser -u sandstore -- " + node;
    return "setpriv --reuid=sandstore --regid=sandstore --init-groups --inh-caps=+net_bind_service "
           "--ambient-caps=+net_bind_service " +
           node;
}

bool NodeInstaller::start(bool has_changed) {
    // This is not part of install(), so that a second run covers a port that was changed in the settings file.
    const bool allows_ports = has_systemd_ && has_privileged_port(settings_) && allow_service_privileged_ports();
    if (allows_ports) std::printf("Allowed %s to listen on ports below 1024.\n", kServiceName);
    const bool has_moved_keys = make_keys_replaceable();
    if (has_moved_keys && settings_.is_complete()) std::puts("Allowed the node to replace its keys in a key rotation.");
    if (settings_.is_complete() && !replace_lost_certificate() && !has_moved_keys && !allows_ports && !has_changed) {
        std::printf("%s is already set up for the cluster %s. Nothing was changed.\n", settings_.get("node_id").c_str(),
                    settings_.get("cluster_id").c_str());
    }
    std::fflush(stdout);
    std::string ignored;
    // Also with --no-start: `systemctl start` and `restart` do not read new drop-ins of a loaded unit.
    if (has_systemd_ && !run_program({"systemctl", "daemon-reload"}, &ignored))
        throw std::runtime_error("the node is set up, but `systemctl daemon-reload` failed; run this command again");
    if (!has_systemd_ || !FLAGS_start_service) {
        std::printf("\nStart the node%s:\n    %s\n", settings_.is_complete() ? ", unless it is running" : "",
                    start_command().c_str());
        return false;
    }
    if (!run_program({"systemctl", "--quiet", "enable", "--now", kServiceName}, &ignored) ||
        !run_on_node({"health", "--wait=1m"})) {
        throw std::runtime_error(
            "the node is set up, but not ready; see `journalctl -u sandstore`, and run this command again to keep "
            "waiting");
    }
    std::puts("The service is running, and the node is ready.");
    return true;
}

bool NodeInstaller::control_service(std::vector<std::string> words) const {
    if (!has_systemd_) return false;
    const std::string verb = words.at(0);
    words.insert(words.begin(), {"systemctl", "--quiet"});
    words.emplace_back(kServiceName);
    std::string ignored;
    if (run_program(std::move(words), &ignored)) return true;
    throw std::runtime_error(str_cat("`systemctl ", verb, " sandstore` failed; run this command again"));
}

std::string NodeInstaller::command(std::string_view words) const {
    return str_cat("sandstore ", words, is_default_ ? "" : " --settings-file=" + settings_.path());
}

std::optional<std::string> NodeInstaller::run_on_node(std::vector<std::string> words) const {
    words.insert(words.begin(), "/proc/self/exe");
    words.push_back("--settings-file=" + settings_.path());
    std::string output;
    return run_program(std::move(words), &output) ? std::optional(output) : std::nullopt;
}

}  // namespace sandstore
