#include "services/access/audit_chain.h"

#include <json/writer.h>

#include <cerrno>
#include <charconv>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <map>

#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/text/log_text.h"

namespace sandstore {
namespace {

constexpr size_t kHashBytes = 16;
constexpr size_t kValueBytesMax = 32 << 10;
constexpr std::string_view kBegin = "{\"n\":";
constexpr std::string_view kHashField = ",\"hash\":\"";

std::string audit_hash(Signer& signer, std::string_view text) {
    return to_hex(signer.sign(text).substr(0, kHashBytes));
}

std::string link_to(std::string_view hash) {
    return str_cat(",\"previous\":\"", hash, "\"");
}

// The oldest first. One that is missing between two others shows in the chain.
std::map<uint64_t, std::string, std::greater<>> files_of(const std::string& path) {
    std::map<uint64_t, std::string, std::greater<>> files = {{0, path}};
    std::error_code ignored;
    const std::filesystem::path whole = std::filesystem::absolute(path, ignored);
    const std::string prefix = whole.filename().string() + ".";
    for (const auto& entry : std::filesystem::directory_iterator(whole.parent_path(), ignored)) {
        const std::string name = entry.path().filename();
        uint64_t number = 0;
        if (name.starts_with(prefix)) std::from_chars(name.data() + prefix.size(), name.data() + name.size(), number);
        if (name == str_cat(prefix, number)) files.emplace(number, str_cat(path, ".", number));
    }
    return files;
}

}  // namespace

size_t AuditEvent::bytes() const {
    return sizeof(AuditEvent) + access_key.size() + operation.size() + resource.size() + subject.size() + why.size() +
           route.size();
}

std::string iso_time(uint64_t wall_us) {
    const auto seconds = static_cast<time_t>(wall_us / 1'000'000);
    tm parts{};
    gmtime_r(&seconds, &parts);
    char text[40];
    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &parts);
    return str_format("%s.%06uZ", text, static_cast<unsigned>(wall_us % 1'000'000));
}

AuditChain::AuditChain(std::string_view key, const std::vector<std::string>& legacy_keys) {
    signers_.emplace_back(key);
    for (const std::string& legacy : legacy_keys) signers_.emplace_back(legacy);
}

std::string AuditChain::add(std::string_view node, const AuditEvent& event) {
    std::string line = str_cat(kBegin, ++number_, ",\"time\":\"", iso_time(event.wall_us), "\"");
    const std::pair<std::string_view, std::string_view> fields[] = {{"node", node},
                                                                    {"user", event.user},
                                                                    {"access_key", event.access_key},
                                                                    {"parent", event.parent},
                                                                    {"source", event.source},
                                                                    {"route", event.route},
                                                                    {"operation", event.operation},
                                                                    {"action", event.action},
                                                                    {"resource", event.resource},
                                                                    {"subject", event.subject},
                                                                    {"request", event.request},
                                                                    {"result", event.result},
                                                                    {"why", event.why}};
    for (const auto& [name, value] : fields) {
        if (value.empty()) continue;
        const std::string text = one_line(escape_invalid_utf8(redact_secrets(value).substr(0, kValueBytesMax)));
        str_append(&line, ",\"", name, "\":", Json::valueToQuotedString(text.c_str()));
    }
    line += link_to(hash_);
    hash_ = audit_hash(signers_.front(), line);
    return str_cat(line, kHashField, hash_, "\"}");
}

std::string AuditChain::follow(std::string_view line) {
    const std::string_view text = line.substr(0, line.rfind(kHashField));
    std::string hash;
    bool is_signed = false;
    for (size_t i = 0; i < signers_.size() && !is_signed; ++i) {
        last_signer_ = i;
        hash = audit_hash(signers_[i], text);
        is_signed = line.substr(text.size()) == str_cat(kHashField, hash, "\"}");
    }
    if (!text.starts_with(kBegin) || !is_signed) {
        return "the line was modified, or signed with another cluster's key";
    }
    uint64_t number = 0;
    std::from_chars(text.data() + kBegin.size(), text.data() + text.size(), number);
    if (number_ != 0 && number != number_ + 1)
        return str_cat("number ", number, " follows ", number_, ": lines are missing, or out of order");
    if (number_ != 0 && !text.ends_with(link_to(hash_))) return "the line belongs to another audit log";
    number_ = number;
    hash_ = std::move(hash);
    return "";
}

AuditCheck verify_audit_log(const std::string& path, std::string_view key,
                            const std::vector<std::string>& legacy_keys) {
    AuditChain chain(key, legacy_keys);
    AuditCheck check;
    for (const auto& [rotated, name] : files_of(path)) {
        std::ifstream file(name, std::ios::binary);
        std::string line;
        for (uint64_t number = 1; std::getline(file, line); ++number) {
            if (file.eof() && rotated == 0) break;  // It is being written.
            if (const std::string problem = chain.follow(line); !problem.empty()) {
                check.problem = str_cat(name, ":", number, ": ", problem);
                return check;
            }
            check.last = chain.last_number();
            check.last_signer = chain.last_signer();
            if (check.first == 0) check.first = check.last;
        }
        if (!file.eof()) return {check.first, check.last, str_cat("cannot read ", name, ": ", std::strerror(errno))};
    }
    return check;
}

}  // namespace sandstore
