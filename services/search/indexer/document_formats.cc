#include "services/search/indexer/document_formats.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "search/base/values.h"

namespace sandstore::search {
namespace {

template <const std::string_view& Prefix>
bool has_prefix(std::string_view head, std::string_view /*extension*/) {
    return head.starts_with(Prefix);
}

constexpr std::string_view kPdfStart = "%PDF-", kRtfStart = "{\\rtf", kCardStart = "BEGIN:V", kPostScriptStart = "%!PS";

// It looks at the first member's name. Other programs use the same container, under extensions of their own.
bool has_package_signature(std::string_view head, std::string_view extension) {
    constexpr size_t kNameOffset = 30;
    if (!head.starts_with("PK\3\4") || head.size() < kNameOffset) return false;
    if (extension == "doc" || extension == "xls" || extension == "ppt") return true;
    const auto is_first = [name = head.substr(kNameOffset)](const char* start) { return name.starts_with(start); };
    return is_first("mimetypeapplication/vnd.oasis.opendocument.") || is_first("mimetypeapplication/epub") ||
           (extension.empty() && (is_first("[Content_Types]") || is_first("_rels/") || is_first("docProps/")));
}

// The files of a Maildir and of many mail programs have no extension. A note that starts with "From:" is not mail.
bool has_mail_signature(std::string_view head, std::string_view /*extension*/) {
    const bool is_mailbox = starts_with_separator(head);
    if (head.starts_with("From ")) head.remove_prefix(head.find('\n') + 1);
    bool has_sender = false;
    bool has_mail_field = false;
    bool has_program_field = false;
    for (size_t end = head.find('\n'); end != head.npos; head.remove_prefix(end + 1), end = head.find('\n')) {
        if (head[0] == '\r' || head[0] == '\n') break;
        if (head[0] != ' ' && head[0] != '\t' && !is_mail_header(head)) return false;
        for (const char* field : {"From:", "Received:"}) has_sender = has_sender || head.starts_with(field);
        for (const char* field : {"MIME-Version:", "Mime-Version:", "Message-I", "Content-Type:", "Return-Path:"})
            has_mail_field = has_mail_field || head.starts_with(field);
        for (const char* field : {"X-", "Received:", "Delivered-To:", "To:"})
            has_program_field = has_program_field || head.starts_with(field);
    }
    // A patch from Git starts like a mailbox, and has none of these fields. The long headers of Gmail may hide them.
    return (has_sender && has_mail_field) || (is_mailbox && has_program_field);
}

// A separator's time has seconds or a year, unlike that in a sentence such as "From 9:00 to 17:00".
bool has_separator_time(std::string_view line) {
    std::string shape(line);
    std::ranges::replace_if(
        shape, [](unsigned char letter) { return std::isdigit(letter) != 0; }, '0');
    return shape.find("0:00:00") != shape.npos || (shape.find("0:0") != shape.npos && shape.find("0000") != shape.npos);
}

bool has_image_signature(std::string_view head, std::string_view /*extension*/) {
    return is_image(head);
}

constexpr DocumentType kNoDocument = {DocumentFormat::kNone, true, "", "", nullptr};
constexpr DocumentType kDocumentTypes[] = {
    {DocumentFormat::kPdf, false, "pdf", "application/pdf", has_prefix<kPdfStart>},
    {DocumentFormat::kPackage, false,
     "docx docm dotx dotm xlsx xlsm xltx xltm pptx pptm ppsx ppsm potx odt ott ods ots odp otp odg epub",
     "application/vnd.openxmlformats- application/vnd.oasis.opendocument. application/epub", has_package_signature},
    {DocumentFormat::kFlatOpenDocument, true, "fodt fods fodp fodg", "", nullptr},
    {DocumentFormat::kRtf, true, "rtf", "", has_prefix<kRtfStart>},
    {DocumentFormat::kMail, true, "eml emlx mbox mbx mht mhtml", "message/rfc822 application/mbox", has_mail_signature},
    {DocumentFormat::kCard, true, "vcf ics", "text/vcard text/calendar", has_prefix<kCardStart>},
    {DocumentFormat::kNotebook, true, "ipynb", "", nullptr},
    {DocumentFormat::kBinaryOffice, false, "doc xls xlsb ppt msg", "application/msword", nullptr},
    {DocumentFormat::kPostScript, true, "eps", "", has_prefix<kPostScriptStart>},
    {DocumentFormat::kImage, false, "", "", has_image_signature},
};

}  // namespace

std::span<const DocumentType> document_types() {
    return kDocumentTypes;
}

const DocumentType& document_type_of(std::string_view extension, std::string_view content_type,
                                     std::string_view bytes) {
    if (bytes.empty()) return kNoDocument;
    for (const DocumentType& type : kDocumentTypes) {
        if (type.has_signature != nullptr && type.has_signature(bytes.substr(0, kDocumentHeadBytes), extension))
            return type;
    }
    for (const DocumentType& type : kDocumentTypes) {
        if (std::ranges::count(split_list(type.extensions, ' '), extension) != 0) return type;
    }
    for (const DocumentType& type : kDocumentTypes) {
        for (const std::string& prefix : split_list(type.content_types, ' ')) {
            if (content_type.starts_with(prefix)) return type;
        }
    }
    return kNoDocument;
}

bool is_image(std::string_view bytes) {
    using namespace std::string_view_literals;
    constexpr std::string_view kStarts[] = {"\xFF\xD8\xFF", "\x89PNG\r\n", "II*\0"sv, "MM\0*"sv, "GIF87a", "GIF89a"};
    if (bytes.size() < kImageBytesMin) return false;
    return std::ranges::any_of(kStarts, [bytes](std::string_view start) { return bytes.starts_with(start); }) ||
           (bytes.starts_with("RIFF") && bytes.substr(8, 4) == "WEBP") ||
           (bytes.starts_with("BM") && bytes.substr(6, 4) == "\0\0\0\0"sv);
}

bool starts_with_separator(std::string_view bytes) {
    constexpr size_t kSeparatorBytesMax = 1024;
    if (!bytes.starts_with("From ")) return false;
    const size_t end = bytes.substr(0, kSeparatorBytesMax).find('\n');
    if (end == bytes.npos) return false;
    const std::string_view sender = bytes.substr(5, end - 5);  // With a time. Thunderbird may leave out both.
    return (has_separator_time(sender) || sender.find_first_not_of("- \r") == sender.npos) &&
           is_mail_header(bytes.substr(end + 1, kSeparatorBytesMax));
}

bool is_mail_header(std::string_view line) {
    const auto end = std::ranges::find_if(line, [](char byte) { return byte <= ' ' || byte > '~' || byte == ':'; });
    return end != line.end() && *end == ':' && std::isalpha(static_cast<unsigned char>(line[0])) != 0;
}

}  // namespace sandstore::search
