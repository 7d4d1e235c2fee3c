// Why a file was not fully read. Its `content_status` names one reason. A file with several, or with a more exact one,
// also lists them all among its facts (document_facts.h).
#pragma once

#include <set>
#include <string>

namespace sandstore::search {

using UnreadReasons = std::set<std::string>;

inline constexpr const char* kUnreadPart = "partial";    // A part is damaged, encrypted or has no reader.
inline constexpr const char* kUnreadRest = "truncated";  // The file has more text than an index keeps.
inline constexpr const char* kUnreadEncoding = "undecodable";
inline constexpr const char* kUnreadAtLimit = "limit";         // A reader or a shard has run out of memory or CPU time.
inline constexpr const char* kUnreadScan = "scan";             // A page or an image needs OCR,
inline constexpr const char* kUnreadUntilOcr = "ocr_pending";  // waits for it,
inline constexpr const char* kUnreadIllegible = "illegible";   // or OCR has found no text in it.
inline constexpr const char* kUnreadPage = "damaged_page";
inline constexpr const char* kUnreadPdf = "attached_pdf";  // The node lacks pdftotext.

inline constexpr const char* kListedUnreadReasons[] = {kUnreadPart,      kUnreadRest, kUnreadEncoding,
                                                       kUnreadAtLimit,   kUnreadScan, kUnreadUntilOcr,
                                                       kUnreadIllegible, kUnreadPage, kUnreadPdf};

}  // namespace sandstore::search
