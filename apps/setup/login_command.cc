// sandstore login and logout: the profiles that apps/common/saved_settings.h reads.
#include <gflags/gflags.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <iostream>

#include "actors/cluster/member_record.h"
#include "apps/common/client_flags.h"
#include "apps/common/files.h"
#include "apps/common/key_flags.h"
#include "apps/common/security_flags.h"
#include "apps/common/settings_file.h"
#include "apps/operator/http_request.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/setup_commands.h"
#include "runtime/flag_environment.h"
#include "runtime/hex.h"
#include "runtime/node_addresses.h"
#include "runtime/private_files.h"
#include "runtime/text.h"
#include "services/crypto/node_certificate.h"

DEFINE_string(login_profile, "", "name of the profile; empty: default for login, the current one for logout");
DEFINE_string(fingerprint, "", "SHA-256 fingerprint of the cluster's CA, as `sandstore init` and `cert show` print it");
DEFINE_string(credentials_file, "", "file with an access key as `sandstore key add` prints it; -: standard input");

namespace sandstore {
namespace {

constexpr size_t kProfileServersMax = 16;

std::string fingerprint_bytes(std::string_view text) {
    std::string digits(text);
    std::erase(digits, ':');
    for (char& digit : digits) digit = static_cast<char>(std::tolower(static_cast<unsigned char>(digit)));
    return from_hex(digits).value_or("");
}

const FlagRule kLoginProfileRule("login_profile",
                                 {"letters, digits, '-', '_', '.', but not none",
                                  [](std::string_view name) { return is_node_name(name) && name != kNoProfile; }});
const FlagRule kFingerprintRule("fingerprint", {"64 hexadecimal digits", [](std::string_view text) {
                                                    return fingerprint_bytes(text).size() == 32;
                                                }});

std::string profile_path(std::string_view file) {
    const std::string directory = profiles_directory(process_environment());
    if (directory.empty()) throw std::runtime_error("there is no place for profiles; set HOME or XDG_CONFIG_HOME");
    return str_cat(directory, "/", file);
}

std::string current_profile() {
    std::string ignored;
    return std::string(trim_blanks(read_settings_text(profile_path(kCurrentProfileFile), &ignored).value_or("")));
}

std::string prompt_for(const std::string& question) {
    std::fputs(question.c_str(), stderr);
    std::string line;
    std::getline(std::cin, line);
    return std::string(trim_blanks(line));
}

void use_access_key(const std::string& id, const std::string& secret) {
    set_flag("access_key", id, "command line");
    set_flag("secret_key", secret, "command line");
    set_flag("secret_key_file", "", "command line");
}

void read_credentials_file() {
    std::string error;
    const std::optional<std::string> text = read_settings_text(FLAGS_credentials_file, &error);
    if (!text) throw std::runtime_error(error);
    Environment variables = parse_settings(*text);
    if (variables["SANDSTORE_ACCESS_KEY"].empty() || variables["SANDSTORE_SECRET_KEY"].empty())
        throw std::runtime_error(
            "--credentials-file must set SANDSTORE_ACCESS_KEY and SANDSTORE_SECRET_KEY, as `sandstore key add` prints "
            "them");
    use_access_key(variables["SANDSTORE_ACCESS_KEY"], variables["SANDSTORE_SECRET_KEY"]);
}

AccessKey key_for_login() {
    const bool lacks_secret =
        (flag_value("secret_key") + flag_value("secret_key_file") + flag_value("cluster_key_file")).empty();
    if (lacks_secret && isatty(STDIN_FILENO) != 0) {
        const std::string id = flag_value("access_key").empty() ? prompt_for("Access key: ") : flag_value("access_key");
        const char* secret = getpass("Secret key: ");
        use_access_key(id, secret == nullptr ? "" : secret);
    }
    const std::optional<AccessKey> key = access_key_from_flags();
    if (!key)
        throw std::invalid_argument(
            "no access key: use --credentials-file, or set SANDSTORE_ACCESS_KEY and SANDSTORE_SECRET_KEY");
    return *key;
}

std::string http_address_of(const std::string& given) {
    std::string error = "a cluster without TLS needs --servers instead";
    const std::optional<HttpUrl> url =
        given.starts_with("http://")
            ? std::nullopt
            : HttpUrl::parse(given.starts_with("https://") ? given : "https://" + given, &error);
    if (!url) throw std::invalid_argument("bad address: " + error);
    const bool has_port = url->authority == to_string(url->server);
    return has_port ? url->authority : url->authority + ":9400";
}

// Returns the CA that the user vouches for. Empty: the cluster has no TLS.
std::string trusted_ca(const std::string& address) {
    const bool has_file = !flag_value("tls_ca").empty();
    std::string ca = has_file ? pem_in(flag_value("tls_ca")) : address.empty() ? "" : fetch_unverified_ca(address);
    if (!FLAGS_fingerprint.empty() && ca_fingerprint(ca) != fingerprint_bytes(FLAGS_fingerprint))
        throw std::runtime_error("the cluster's CA does not match --fingerprint, so your key was not sent");
    if (has_file || address.empty() || !FLAGS_fingerprint.empty()) return ca;
    const std::string facts = str_cat("the CA of ", address, " has the fingerprint ", to_hex(ca_fingerprint(ca)));
    if (isatty(STDIN_FILENO) != 0 &&
        prompt_for(facts + "\nIs that the one that `sandstore init` printed? [y/N] ").starts_with('y'))
        return ca;
    throw std::runtime_error(
        facts +
        "; compare it with `sandstore cert show /etc/sandstore/ca.crt` on a node, and pass it as --fingerprint");
}

std::string servers_behind(const std::string& address, const std::string& ca) {
    const AccessKey key = key_for_login();
    std::string servers;
    size_t count = 0;
    for (const Json::Value& member :
         call_pinned_node(address, ca, "/access/members", str_cat(key.id, ":", key.secret))) {
        std::string server = member["address"].asString();
        if (is_machine_local(server) && !is_machine_local(address))
            server.replace(0, server.rfind(':'), address.substr(0, address.rfind(':')));
        if (count < kProfileServersMax) str_append(&servers, count++ == 0 ? "" : ",", server);
    }
    return servers;
}

void save_profile(const std::string& name, const std::string& servers, const std::string& ca) {
    if (const std::error_code error = create_private_directory(profile_path("")))
        throw std::runtime_error(str_cat("cannot create ", profile_path(""), ": ", error.message()));
    std::string text = settings_line("SANDSTORE_SERVERS", servers);
    if (const std::optional<AccessKey> key = access_key_from_flags())
        text += settings_line("SANDSTORE_ACCESS_KEY", key->id) + settings_line("SANDSTORE_SECRET_KEY", key->secret);
    if (!flag_value("tls").empty()) text += settings_line("SANDSTORE_TLS", flag_value("tls"));
    for (const char* flag : {"tls_cert", "tls_key"}) {
        if (!flag_value(flag).empty())
            text += settings_line(variable_of_flag(flag), std::filesystem::absolute(flag_value(flag)).string());
    }
    if (!ca.empty()) {
        throw_if_problem(replace_file(profile_path(name + ".crt"), ca, kOwnerOnlyFileMode));
        text += settings_line("SANDSTORE_TLS_CA", profile_path(name + ".crt"));
    }
    throw_if_problem(replace_file(profile_path(name + ".env"), text, kOwnerOnlyFileMode));
}

// A forgotten --profile must not cost the only copy of another cluster's key.
void refuse_other_cluster(const std::string& name, const std::string& ca) {
    const std::string saved = profile_path(name + ".crt");
    if (!exists(saved) || ca_fingerprint(pem_in(saved)) == ca_fingerprint(ca)) return;
    throw std::runtime_error(str_cat(
        "the profile ", name,
        " is for a cluster with another CA; choose another --profile, or first run `sandstore logout --profile=", name,
        "`"));
}

std::string profile_names() {
    std::string names;
    std::error_code ignored;
    for (const auto& entry : std::filesystem::directory_iterator(profile_path(""), ignored)) {
        const std::string name = entry.path().stem();
        if (entry.path().extension() == ".env")
            str_append(&names, names.empty() ? "" : ", ", name, name == current_profile() ? " (current)" : "");
    }
    return names.empty() ? "there is none" : names;
}

void log_in(const std::vector<std::string>& arguments) {
    const std::string name = FLAGS_login_profile.empty() ? "default" : FLAGS_login_profile;
    const bool has_servers = flag_source("servers") == "command line";
    if (!arguments.empty() || has_servers) {
        if (!FLAGS_credentials_file.empty()) read_credentials_file();
        const std::string address = arguments.empty() ? "" : http_address_of(arguments[0]);
        const std::string ca = trusted_ca(address);
        refuse_other_cluster(name, ca);
        // Either call verifies the key.
        if (address.empty()) members_from_flags();
        const std::string members = address.empty() ? "" : servers_behind(address, ca);
        save_profile(name, has_servers ? flag_value("servers") : members, ca);
        if (split_servers(members).size() == 1)
            std::puts("The profile knows only one node. Log in again after you have added others.");
    } else if (FLAGS_login_profile.empty() || !FLAGS_credentials_file.empty() || !exists(profile_path(name + ".env"))) {
        throw std::invalid_argument("name a node of the cluster, or switch to a saved --profile: " + profile_names());
    }
    throw_if_problem(replace_file(profile_path(kCurrentProfileFile), name + "\n", kOwnerOnlyFileMode));
    std::printf("Commands now use the profile %s (%s).\nFor aws, etcdctl and curl: eval \"$(sandstore env)\"\n",
                name.c_str(), profile_path(name + ".env").c_str());
    for (const char* variable : {"SANDSTORE_SERVERS", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"}) {
        if (!process_environment()[variable].empty())
            std::fprintf(stderr,
                         "sandstore login: warning: %s is set, and decides where commands without --profile go\n",
                         variable);
    }
}

void log_out(const std::vector<std::string>& /*arguments*/) {
    const std::string name = FLAGS_login_profile.empty() ? current_profile() : FLAGS_login_profile;
    if (!is_node_name(name) || (name != current_profile() && !exists(profile_path(name + ".env"))))
        throw std::runtime_error("name a saved --profile: " + profile_names());
    if (name == current_profile()) std::filesystem::remove(profile_path(kCurrentProfileFile));
    for (const char* extension : {".crt", ".env"}) std::filesystem::remove(profile_path(name + extension));
    std::printf("Deleted the profile %s. Its access key stays valid until `sandstore key remove`.\n", name.c_str());
}

}  // namespace

int login_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "login",
        .summary = "Save a cluster's addresses, its CA and your access key as a profile, and make it the current one.",
        .usage = "sandstore login [HOST[:PORT]] [flags]",
        .groups = {{"Profile", {"profile=login_profile", "fingerprint", "credentials_file", "servers", "timeout"}},
                   {"Security", security_flags()}},
        .positionals_max = 1,
        .positionals_name = "HOST",
        .notes =
            "HOST is a node or a load balancer, and PORT its HTTP port, by default 9400. On a terminal, the command "
            "asks\n"
            "for what is missing. For a cluster without TLS or access keys, give --servers instead of HOST.\n"
            "With only --profile, it switches to that profile. Profiles are stored in ~/.config/sandstore.",
    };
    return run_setup_command(spec, argc, argv, log_in);
}

int logout_command(int argc, char** argv) {
    const CommandSpec spec = {.name = "logout",
                              .summary = "Delete a profile of `sandstore login` from this machine.",
                              .usage = "sandstore logout [flags]",
                              .groups = {{"Profile", {"profile=login_profile"}}}};
    return run_setup_command(spec, argc, argv, log_out);
}

}  // namespace sandstore
