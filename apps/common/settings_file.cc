#include "apps/common/settings_file.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <stdexcept>

#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kSettingsBytesMax = 1 << 20;
constexpr std::string_view kEscapedInQuotes = "\"\\$`";

std::string unquoted_setting(std::string_view text) {
    const bool is_quoted = text.size() >= 2 && text.front() == text.back() && (text[0] == '"' || text[0] == '\'');
    if (!is_quoted) return std::string(text);
    std::string value;
    for (size_t at = 1; at + 1 < text.size(); ++at) {
        if (text[0] == '"' && text[at] == '\\' && kEscapedInQuotes.find(text[at + 1]) != std::string_view::npos) ++at;
        value += text[at];
    }
    return value;
}

}  // namespace

std::string variable_of_flag(std::string_view flag) {
    std::string name = "SANDSTORE_";
    for (const unsigned char letter : flag) name += letter == '-' ? '_' : static_cast<char>(std::toupper(letter));
    return name;
}

Environment parse_settings(std::string_view text) {
    constexpr std::string_view kExport = "export ";
    Environment variables;
    while (!text.empty()) {
        const size_t end = std::min(text.find('\n'), text.size());
        std::string_view line = trim_blanks(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
        if (line.starts_with(kExport)) line.remove_prefix(kExport.size());
        const size_t equals = line.find('=');
        if (equals == std::string_view::npos || line.starts_with('#') || line.starts_with(';')) continue;
        variables[std::string(trim_blanks(line.substr(0, equals)))] =
            unquoted_setting(trim_blanks(line.substr(equals + 1)));
    }
    return variables;
}

std::optional<std::string> read_settings_text(const std::string& path, std::string* error) {
    std::string why = "it is larger than 1 MiB";
    std::optional<std::string> text = read_text_file(path, kSettingsBytesMax, &why);
    if (text && text->size() <= kSettingsBytesMax) return text;
    *error = str_cat("cannot read ", path, ": ", why);
    return std::nullopt;
}

std::string settings_line(std::string_view name, std::string_view value) {
    if (value.find_first_of("\r\n") != std::string_view::npos)
        throw std::invalid_argument(str_cat("the value of ", name, " contains a line break"));
    const auto is_plain = [](char letter) {
        return std::isalnum(static_cast<unsigned char>(letter)) != 0 ||
               std::string_view("+,-./:=@_").find(letter) != std::string_view::npos;
    };
    if (std::ranges::all_of(value, is_plain)) return str_cat(name, "=", value, "\n");
    std::string line = str_cat(name, "=\"");
    for (const char letter : value)
        str_append(&line, kEscapedInQuotes.find(letter) == std::string_view::npos ? "" : "\\", letter);
    return line + "\"\n";
}

std::string default_settings_path() {
    std::error_code error;
    const std::filesystem::path prefix =
        std::filesystem::read_symlink("/proc/self/exe", error).parent_path().parent_path();
    const bool is_below_prefix = !error && std::filesystem::is_directory(prefix / "etc/sandstore", error);
    return (is_below_prefix ? prefix : "/") / "etc/sandstore/sandstore.env";
}

std::string profiles_directory(const Environment& environment) {
    const std::string configuration = plain_variable(environment, "XDG_CONFIG_HOME");
    if (configuration.starts_with('/')) return configuration + "/sandstore";
    const std::string home = plain_variable(environment, "HOME");
    return home.starts_with('/') ? home + "/.config/sandstore" : "";
}

}  // namespace sandstore
