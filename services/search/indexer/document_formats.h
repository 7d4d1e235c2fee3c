// Recognizes documents: the files whose bytes are not the text that a person sees. Extensions are in lower case.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

namespace sandstore::search {

enum class DocumentFormat : uint8_t {
    kNone,
    kPdf,
    kPackage,  // A ZIP archive: Office Open XML, OpenDocument or EPUB.
    kFlatOpenDocument,
    kRtf,
    kMail,  // One message, a mailbox or a saved web page.
    kCard,  // vCard and iCalendar.
    kNotebook,
    kBinaryOffice,
    kPostScript,
    kImage,  // One that OCR can read.
};

struct DocumentType {
    DocumentFormat format;
    bool is_text;                    // Some words can be found without a reader, and the beginning can be read alone.
    std::string_view extensions;     // Separated by spaces,
    std::string_view content_types;  // as are these prefixes.
    bool (*has_signature)(std::string_view head, std::string_view extension);
};

inline constexpr size_t kDocumentHeadBytes = 4096;

std::span<const DocumentType> document_types();

// A signature in the first kDocumentHeadBytes of `bytes` outranks the rest. The format is kNone for other files.
const DocumentType& document_type_of(std::string_view extension, std::string_view content_type, std::string_view bytes);

// A smaller file has no legible text, and is not taken for an image.
inline constexpr size_t kImageBytesMin = 128;
bool is_image(std::string_view bytes);  // By its signature: JPEG, PNG, TIFF, GIF, BMP or WebP.

// Whether the first line separates two messages of a mailbox (RFC 4155). Some programs do not quote a "From " in a
// body, so a header must follow it.
bool starts_with_separator(std::string_view bytes);
bool is_mail_header(std::string_view line);  // Whether it starts with "Name:".

}  // namespace sandstore::search
