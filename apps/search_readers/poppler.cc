#include "apps/search_readers/poppler.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <system_error>

#include "search/base/values.h"

namespace sandstore {
namespace {

constexpr size_t kStampLettersMax = 50;
constexpr double kScanSquareInchesMin = 40;  // A5 has 48.

std::vector<std::string> installed_command(const std::string& name, std::vector<std::string> arguments) {
    const char* path = std::getenv("PATH");
    for (const std::string& folder : search::split_list(path != nullptr ? path : "/usr/local/bin:/usr/bin", ':')) {
        std::error_code error;
        const std::filesystem::path program = std::filesystem::canonical(std::filesystem::path(folder) / name, error);
        if (error || !folder.starts_with('/') || access(program.c_str(), X_OK) != 0) continue;
        arguments.insert(arguments.begin(), program);
        return arguments;
    }
    return {};
}

}  // namespace

Poppler Poppler::find() {
    return {installed_command("pdftotext", {"-q", "-enc", "UTF-8", "-", "-"}),
            installed_command("pdfimages", {"-list", "fd://0"}), installed_command("pdfdetach", {"-list", "fd://0"}),
            installed_command("pdfinfo", {"fd://0"})};
}

PdfPages::PdfPages(std::string_view text) {
    for (size_t end = text.find('\f'); end != text.npos; text.remove_prefix(end + 1), end = text.find('\f'))
        letters_.push_back(std::ranges::count_if(text.substr(0, end), [](unsigned char byte) { return byte > ' '; }));
}

bool PdfPages::is_mostly_empty() const {
    return 2 * std::ranges::count(letters_, 0) > std::ssize(letters_);
}

bool PdfPages::may_have_scans() const {
    return !letters_.empty() && std::ranges::min(letters_) <= kStampLettersMax;
}

// A row is "PAGE NUMBER TYPE WIDTH HEIGHT ... X-PPI Y-PPI SIZE RATIO".
bool PdfPages::has_scans(std::string_view images) const {
    constexpr size_t kColumnsMin = 9;
    std::map<size_t, double> square_inches;
    for (const std::string& line : search::split_list(images, '\n')) {
        const std::vector<std::string> row = search::split_list(line, ' ');
        if (row.size() < kColumnsMin || row[2].ends_with("mask")) continue;
        const auto page = static_cast<size_t>(search::parse_int64(row[0]).value_or(0)) - 1;
        if (page >= letters_.size() || letters_[page] > kStampLettersMax) continue;
        const auto number = [&row](size_t column) {
            return std::max(search::parse_double(row[column]).value_or(1), 1.0);
        };
        square_inches[page] += number(3) * number(4) / number(row.size() - 4) / number(row.size() - 3);
        if (letters_[page] == 0 || square_inches[page] >= kScanSquareInchesMin) return true;
    }
    return false;
}

}  // namespace sandstore
