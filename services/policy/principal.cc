#include "services/policy/principal.h"

#include <algorithm>
#include <vector>

#include "runtime/text.h"
#include "services/policy/arn.h"

namespace sandstore {

namespace {

constexpr size_t kAccountPart = 4;
constexpr std::string_view kRoot = "root";

bool is_account(std::string_view text) {
    return text.size() == 12 && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

}  // namespace

std::string canonical_principal(std::string_view text) {
    if (text == "*") return "*";
    if (is_account(text)) return str_cat("arn:aws:iam::", text, ":", kRoot);
    const std::vector<std::string_view> parts = arn_parts(text, false);
    const bool is_named = parts.size() == kArnParts && parts[0] == "arn" && !parts[kArnParts - 1].empty() &&
                          (parts[kAccountPart].empty() || is_account(parts[kAccountPart]));
    return is_named && text.find_first_of("*?$") == std::string_view::npos ? std::string(text) : "";
}

bool names_principal(std::string_view named, std::string_view principal, bool with_account) {
    if (named == "*" || named == principal) return true;
    if (!with_account || !named.ends_with(":root")) return false;
    const std::vector<std::string_view> account = arn_parts(named, false);
    const std::vector<std::string_view> parts = arn_parts(principal, false);
    return account[kArnParts - 1] == kRoot && parts.size() == kArnParts && parts[kAccountPart] == account[kAccountPart];
}

}  // namespace sandstore
