#include "apps/search_readers/poppler.h"

#include <algorithm>
#include <map>

#include "runtime/text.h"
#include "search/base/values.h"
#include "services/search/readers/mime_text.h"
#include "services/search/readers/scans.h"

namespace sandstore {
namespace {

constexpr double kScanSquareInchesMin = 40;  // A5 has 48.

// Errors about the structure of a file, its fonts' shapes and its navigation, after which all text is still read.
constexpr std::string_view kHarmlessPdfErrors[] = {"xref",
                                                   "trailer",
                                                   "endstream",
                                                   "top-level pages",
                                                   "optional content",
                                                   "marked content",
                                                   "font weight",
                                                   "embedded font",
                                                   "font file",
                                                   "font type",
                                                   "annotation",
                                                   "destination",
                                                   "outline",
                                                   "metadata",
                                                   "linearization",
                                                   "hint",
                                                   "icc",
                                                   "color",
                                                   "shading",
                                                   "pattern",
                                                   "no current point",
                                                   "restore",
                                                   "struct",
                                                   "suspects",
                                                   "mismatched emc",
                                                   "bad bounding box"};

ReaderCommand with_pages(ReaderCommand command, size_t first, size_t last) {
    if (!command.empty()) command.insert(command.begin() + 1, {"-f", str_cat(first + 1), "-l", str_cat(last + 1)});
    return command;
}

}  // namespace

Poppler Poppler::find() {
    return {installed_command("pdftotext", {"-enc", "UTF-8", "-", "-"}),
            installed_command("pdftotext", {"-raw", "-q", "-enc", "UTF-8", "-", "-"}),
            installed_command("pdfimages", {"-list", "fd://0"}),
            installed_command("pdfdetach", {"-list", "fd://0"}),
            installed_command("pdfinfo", {"-enc", "UTF-8", "fd://0"}),
            installed_command("pdftoppm", {"-gray", "-"}),
            installed_command("pdftohtml", {"-q", "-xml", "-i", "-nodrm", "-stdout", "fd://0", "unused"})};
}

ReaderCommand Poppler::render(size_t page, int pixels) const {
    ReaderCommand command = with_pages(to_image, page, page);
    if (!command.empty()) command.insert(command.begin() + 1, {"-scale-to", str_cat(pixels)});
    return command;
}

ReaderCommand Poppler::visible_text(const std::set<size_t>& pages) const {
    return pages.empty() ? ReaderCommand() : with_pages(to_xml, *pages.begin(), *pages.rbegin());
}

bool reports_lost_content(std::string_view errors) {
    while (!errors.empty()) {
        const std::string line = search::ascii_lowered(search::take_line(&errors));
        const auto is_named = [&line](std::string_view topic) { return line.find(topic) != line.npos; };
        if ((line.starts_with("syntax error") || line.starts_with("internal error")) &&
            std::ranges::none_of(kHarmlessPdfErrors, is_named))
            return true;
    }
    return false;
}

std::string described_properties(std::string_view description) {
    std::string text;
    while (!description.empty()) {
        const std::string_view line = search::take_line(&description);
        for (const std::string_view name : {"Title:", "Subject:", "Keywords:"}) {
            const size_t start = line.find_first_not_of(' ', name.size());
            if (line.starts_with(name) && start != line.npos) str_append(&text, line.substr(start), "\n");
        }
    }
    return text;
}

bool has_ink(std::string_view image) {
    constexpr int kHeaderLines = 3;
    constexpr unsigned char kPaperMin = 240;
    for (int line = 0; line < kHeaderLines; ++line) search::take_line(&image);
    return std::ranges::any_of(image, [](unsigned char pixel) { return pixel < kPaperMin; });
}

size_t count_letters(std::string_view text) {
    return std::ranges::count_if(text, [](unsigned char byte) { return byte > ' '; });
}

PdfPages::PdfPages(std::string_view text) {
    for (size_t end = text.find('\f'); end != text.npos; text.remove_prefix(end + 1), end = text.find('\f'))
        letters_.push_back(count_letters(text.substr(0, end)));
}

std::set<size_t> PdfPages::empty_pages() const {
    std::set<size_t> pages;
    for (size_t page = 0; page < letters_.size(); ++page) {
        if (letters_[page] == 0) pages.insert(page);
    }
    return pages;
}

bool PdfPages::is_mostly_empty() const {
    return 2 * std::ranges::count(letters_, 0) > std::ssize(letters_);
}

bool PdfPages::may_have_scans() const {
    return !letters_.empty() && std::ranges::min(letters_) <= search::kStampLettersMax;
}

// A row is "PAGE NUMBER TYPE WIDTH HEIGHT ... X-PPI Y-PPI SIZE RATIO".
std::set<size_t> PdfPages::scans(std::string_view images) const {
    constexpr size_t kColumnsMin = 9;
    std::map<size_t, double> square_inches;
    std::set<size_t> pages;
    for (const std::string& line : search::split_list(images, '\n')) {
        const std::vector<std::string> row = search::split_list(line, ' ');
        if (row.size() < kColumnsMin || row[2].ends_with("mask")) continue;
        const auto page = static_cast<size_t>(search::parse_int64(row[0]).value_or(0)) - 1;
        if (page >= letters_.size() || letters_[page] > search::kStampLettersMax) continue;
        const auto number = [&row](size_t column) {
            return std::max(search::parse_double(row[column]).value_or(1), 1.0);
        };
        square_inches[page] += number(3) * number(4) / number(row.size() - 4) / number(row.size() - 3);
        if (letters_[page] == 0 || square_inches[page] >= kScanSquareInchesMin) pages.insert(page);
    }
    return pages;
}

// The XML has one element on each line.
void PdfPages::erase_recognized(std::string_view visible_text, std::set<size_t>* pages) const {
    constexpr std::string_view kPageStart = "<page number=\"";
    size_t page = SIZE_MAX;
    size_t visible = 0;
    while (!visible_text.empty()) {
        const std::string_view line = search::take_line(&visible_text);
        if (line.starts_with(kPageStart)) {
            const std::string_view rest = line.substr(kPageStart.size());
            page = static_cast<size_t>(search::parse_int64(rest.substr(0, rest.find('"'))).value_or(0)) - 1;
            visible = 0;
        } else if (line.starts_with("<text ")) {
            bool is_in_tag = false;
            for (const unsigned char byte : line) {
                if (byte > ' ' && byte != '<' && !is_in_tag) ++visible;
                is_in_tag = byte == '<' || (is_in_tag && byte != '>');
            }
        } else if (line.starts_with("</page>") && page < letters_.size() && 2 * visible < letters_[page]) {
            pages->erase(page);
        }
    }
}

}  // namespace sandstore
