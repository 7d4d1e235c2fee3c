// Poppler's programs for PDF files, and what their output says about content that has no text.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

// Commands that read their standard input. Each is empty if its program is not installed.
struct Poppler {
    static Poppler find();

    std::vector<std::string> text;
    std::vector<std::string> list_images;
    std::vector<std::string> list_attachments;
    std::vector<std::string> describe;
};

// The amount of text on each page of a PDF.
class PdfPages {
 public:
    explicit PdfPages(std::string_view text);  // The output of Poppler::text.

    bool is_mostly_empty() const;  // As when the letters have been converted to outlines.
    bool may_have_scans() const;   // Otherwise has_scans() is false for any images.
    // Whether a page has pictures and no text, or large ones and little more than a stamp. `images` is the output of
    // Poppler::list_images.
    bool has_scans(std::string_view images) const;

 private:
    std::vector<size_t> letters_;
};

}  // namespace sandstore
