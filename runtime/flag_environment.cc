#include "runtime/flag_environment.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

enum class Protection { kTls, kEncryption, kAuthentication };

// ENABLE_<word> and <word>_ENABLED switch a protection on, with or without the prefix SANDSTORE_.
struct ProtectionWord {
    std::string_view word;
    Protection protection;
};

constexpr std::array<ProtectionWord, 8> kProtectionWords = {{
    {"TLS", Protection::kTls},
    {"MTLS", Protection::kTls},
    {"SSL", Protection::kTls},
    {"HTTPS", Protection::kTls},
    {"ENCRYPTION", Protection::kEncryption},
    {"ENCRYPTION_AT_REST", Protection::kEncryption},
    {"AUTH", Protection::kAuthentication},
    {"AUTHENTICATION", Protection::kAuthentication},
}};

// A build without these flags must not start when their variables ask for protection.
constexpr std::array<std::string_view, 4> kTlsFlags = {"tls", "tls_ca", "tls_cert", "tls_key"};
constexpr std::array<std::string_view, 4> kEncryptionFlags = {"encryption", "encryption_key", "encryption_key_file",
                                                              "encryption_key_command"};
constexpr std::array<std::string_view, 4> kAuthenticationFlags = {"cluster_key_file", "identities", "audit_file",
                                                                  "audit_webhook"};

constexpr std::string_view kOwnVariablePrefix = "SANDSTORE_";
constexpr std::string_view kNoTlsBuild = "needs TLS=on; this build has off";

std::string upper_case_name(std::string_view text) {
    std::string upper;
    for (const char c : text) upper.push_back(static_cast<char>(std::toupper(static_cast<unsigned char>(c))));
    return upper;
}

std::optional<Protection> protection_switched_by(std::string_view name) {
    if (name.starts_with(kOwnVariablePrefix)) name.remove_prefix(kOwnVariablePrefix.size());
    for (const auto& [word, protection] : kProtectionWords) {
        if (name == str_cat("ENABLE_", word) || name == str_cat(word, "_ENABLED")) return protection;
    }
    return std::nullopt;
}

// Whether the command is one that provides the protection, at least in a build with TLS.
bool command_provides(const CommandSpec& spec, Protection protection) {
    if (spec.name == "node") return true;
    switch (protection) {
        case Protection::kTls:
            return command_takes_flag("tls") || command_takes_flag("servers");
        case Protection::kEncryption:
            return command_takes_flag("encryption") || spec.name == "backup create";
        case Protection::kAuthentication:
            return false;
    }
    return false;
}

// The scheme of the endpoint decides whether such a command uses TLS.
bool has_own_s3_endpoint(const CommandSpec& spec, const Environment& environment) {
    const bool has_url = !flag_value("endpoint_url").empty() || environment.contains("AWS_ENDPOINT_URL") ||
                         environment.contains("AWS_ENDPOINT_URL_S3");
    return has_url && command_takes_flag("endpoint_url") && (spec.name.starts_with("s3 ") || spec.name == "migrate");
}

// Each of these returns why the protection cannot be switched on, as the end of a sentence about the variable.

std::string switch_tls_on(const std::string& variable) {
    if (!command_takes_flag("tls")) return std::string(kNoTlsBuild);
    if (flag_value("tls") == "off") return str_cat("conflicts with off for ", flag_with_source("tls"));
    if (flag_value("tls_ca").empty()) {
        return "needs --tls-ca, and on a node also --tls-cert and --tls-key; create them with `sandstore cert`";
    }
    return flag_value("tls").empty() ? set_flag("tls", "required", str_cat("environment ", variable)) : "";
}

bool has_encryption_key() {
    return !flag_value("encryption_key").empty() || !flag_value("encryption_key_file").empty() ||
           !flag_value("encryption_key_command").empty();
}

std::string switch_encryption_on(const std::string& variable) {
    if (!command_takes_flag("encryption")) return std::string(kNoTlsBuild);
    if (flag_value("encryption") == "off") return str_cat("conflicts with off for ", flag_with_source("encryption"));
    return set_flag("encryption", "on", str_cat("environment ", variable));
}

std::string require_authentication() {
    if (!command_takes_flag("cluster_key_file")) return std::string(kNoTlsBuild);
    if (flag_value("cluster_key_file").empty()) {
        return "needs --cluster-key-file; create one with `sandstore key cluster FILE`";
    }
    if (flag_value("identities") == "optional") {
        return str_cat("conflicts with optional for ", flag_with_source("identities"));
    }
    return "";
}

std::string apply_protection_switches(const CommandSpec& spec, const Environment& environment) {
    for (const auto& entry : environment) {
        const std::string name(trim_blanks(entry.first));  // The first line of an env file can have a byte-order mark.
        const std::optional<Protection> protection = protection_switched_by(name);
        if (!protection || !command_provides(spec, *protection) || has_own_s3_endpoint(spec, environment)) continue;
        // Clients run inside other applications' containers, where a name such as SSL_ENABLED is not meant for them.
        const bool is_ours = spec.name == "node" || name.starts_with(kOwnVariablePrefix) || name == "ENABLE_TLS" ||
                             name == "ENABLE_ENCRYPTION";
        const std::string value = plain_variable(environment, entry.first);
        if (!is_ours || value.empty()) continue;
        const std::optional<bool> is_on = parse_switch(value);
        if (!is_on) {
            return str_cat("bad value \"", value, "\" in the environment variable ", name, ": expected true or false");
        }
        if (!*is_on) continue;
        std::string problem;
        if (protection == Protection::kTls) problem = switch_tls_on(name);
        if (protection == Protection::kEncryption) problem = switch_encryption_on(name);
        if (protection == Protection::kAuthentication) problem = require_authentication();
        if (!problem.empty()) return str_cat(name, "=", value, " ", problem);
    }
    return "";
}

std::string refuse_absent_protection(const CommandSpec& spec, const Environment& environment) {
    for (const auto& [protection, flags] : {std::pair(Protection::kTls, kTlsFlags),
                                            {Protection::kEncryption, kEncryptionFlags},
                                            {Protection::kAuthentication, kAuthenticationFlags}}) {
        if (!command_provides(spec, protection) || command_takes_flag(flags.front())) continue;
        for (const std::string_view flag : flags) {
            const std::string variable = str_cat(kOwnVariablePrefix, upper_case_name(flag));
            const std::string value = plain_variable(environment, variable);
            if (flag == "tls" && value == "off") break;  // It overrides the certificate files in every build.
            if (value.empty() || value == "off" || value == "auto") continue;
            return str_cat("the environment variable ", variable, " ", kNoTlsBuild, ". Unset it to run unprotected");
        }
    }
    return "";
}

// ENCRYPTION_KEY is a common name, and encrypting a disk cannot be undone, so the variable alone switches nothing on.
std::string apply_encryption_key(const CommandSpec& spec, const Environment& environment,
                                 std::vector<std::string>* warnings) {
    const bool is_on = flag_value("encryption") == "on";
    const auto key = environment.find("ENCRYPTION_KEY");
    if (key != environment.end() && !trim_blanks(key->second).empty()) {
        if (is_on && !has_encryption_key()) {
            if (trim_blanks(key->second).starts_with("${")) {
                return "ENCRYPTION_KEY contains an unexpanded ${...} reference instead of a key";
            }
            return set_flag("encryption_key", key->second, "environment ENCRYPTION_KEY");
        }
        if (spec.name == "node") {
            warnings->emplace_back(has_encryption_key()
                                       ? "ignoring ENCRYPTION_KEY, because a flag sets the encryption key"
                                       : "data is NOT encrypted: ENCRYPTION_KEY needs ENABLE_ENCRYPTION=true");
        }
    }
    if (!is_on || has_encryption_key()) return "";
    const std::string source = flag_source("encryption");
    return str_cat("--encryption=on", source == "command line" ? "" : str_cat(" (", source, ")"),
                   " needs a key: set --encryption-key-file, --encryption-key-command or ENCRYPTION_KEY");
}

}  // namespace

std::string plain_variable(const Environment& environment, std::string_view name) {
    const auto found = environment.find(std::string(name));
    if (found == environment.end()) return "";
    std::string_view value = found->second;
    value = trim_blanks(value.substr(0, std::min(value.find(" #"), value.find("\t#"))));
    const bool is_quoted = value.size() >= 2 && value.front() == value.back() && (value[0] == '"' || value[0] == '\'');
    return std::string(is_quoted ? value.substr(1, value.size() - 2) : value);
}

std::optional<bool> parse_switch(std::string_view text) {
    const std::string word = upper_case_name(text);
    for (const std::string_view on : {"TRUE", "T", "YES", "Y", "ON", "1", "ENABLED"}) {
        if (word == on) return true;
    }
    for (const std::string_view off : {"FALSE", "F", "NO", "N", "OFF", "0", "DISABLED"}) {
        if (word == off) return false;
    }
    return std::nullopt;
}

bool is_protection_switch(std::string_view name) {
    return protection_switched_by(name).has_value();
}

std::string apply_protection_variables(const CommandSpec& spec, const Environment& environment,
                                       std::vector<std::string>* warnings) {
    std::string problem = apply_protection_switches(spec, environment);
    if (problem.empty()) problem = refuse_absent_protection(spec, environment);
    if (problem.empty()) problem = apply_encryption_key(spec, environment, warnings);
    return problem;
}

}  // namespace sandstore
