// Combines the two texts that pdftotext gives for a PDF. Neither alone is what a person sees.
//
// In reading order, columns and forms come out right. But every hyphen at the end of a line is deleted, also that of
// "INV-2024-0417", and a tilted line is cut in the middle of words. In drawing order neither happens, but some programs
// draw a page's words, or even their letters, in another order than they are read.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

// Returns `read` with its hyphens restored, and with the lines of `drawn` that it lacks. The pages of all three end
// with form feeds.
std::string combine_pdf_texts(std::string_view read, std::string_view drawn);

}  // namespace sandstore
