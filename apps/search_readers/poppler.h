// Poppler's programs for PDF files, and what their output says about content that has no text.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "apps/search_readers/installed_programs.h"

namespace sandstore {

// Commands that read their standard input. Pages count from 0.
struct Poppler {
    static Poppler find();

    // These two are empty if their program is not installed. The first prints a page as a PGM image whose longer side
    // has `pixels`, and the second the text that is visible on some pages, as XML.
    ReaderCommand render(size_t page, int pixels) const;
    ReaderCommand visible_text(const std::set<size_t>& pages) const;

    ReaderCommand text;        // In reading order. Each page ends with a form feed.
    ReaderCommand drawn_text;  // In the order in which it is drawn.
    ReaderCommand list_images;
    ReaderCommand list_attachments;
    ReaderCommand describe;
    ReaderCommand to_image;
    ReaderCommand to_xml;
};

// Whether pdftotext has left out some content. It exits with 0 all the same, and says so only in `errors`.
bool reports_lost_content(std::string_view errors);
std::string described_properties(std::string_view description);  // The title, subject and keywords.
bool has_ink(std::string_view image);                            // Of a page from Poppler::render.
size_t count_letters(std::string_view text);                     // All bytes but white space.

// The amount of text on each page of a PDF.
class PdfPages {
 public:
    explicit PdfPages(std::string_view text);  // The output of Poppler::text.

    size_t letters(size_t page) const { return letters_.at(page); }
    std::set<size_t> empty_pages() const;
    bool is_mostly_empty() const;  // As when the letters have been converted to outlines.
    bool may_have_scans() const;   // Otherwise scans() is empty for any images.
    // The pages with pictures and no text, or with large ones and little more than a stamp. `images` is the output of
    // Poppler::list_images.
    std::set<size_t> scans(std::string_view images) const;
    // Erases the pages whose text is mostly invisible, because a scanner's own OCR has added it.
    void erase_recognized(std::string_view visible_text, std::set<size_t>* pages) const;

 private:
    std::vector<size_t> letters_;
};

}  // namespace sandstore
