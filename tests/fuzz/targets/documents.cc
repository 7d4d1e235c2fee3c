// The readers of documents: whatever a file holds, they throw nothing and stay within their limits. XML is also put
// into archives, because hardly any change to a compressed member would get past its checksum.
#include <zlib.h>

#include <iterator>
#include <string>

#include "runtime/check.h"
#include "runtime/text.h"
#include "services/search/readers/readers.h"
#include "tests/fuzz/input.h"

namespace sandstore::search {
namespace {

std::string little_endian(uint64_t number, size_t bytes) {
    std::string text;
    for (; bytes > 0; --bytes, number >>= 8) text += static_cast<char>(number);
    return text;
}

// An archive in which each of these members has `content`.
std::string stored_archive(std::initializer_list<std::string_view> names, std::string_view content) {
    const uint32_t crc = crc32_z(0, reinterpret_cast<const Bytef*>(content.data()), content.size());
    std::string members;
    std::string directory;
    for (const std::string_view name : names) {
        const std::string size = little_endian(content.size(), 4);
        const std::string fields =
            str_cat(std::string(10, '\0'), little_endian(crc, 4), size, size, little_endian(name.size(), 4));
        str_append(&directory, "PK\1\2", std::string(2, '\0'), fields, std::string(10, '\0'),
                   little_endian(members.size(), 4), name);
        str_append(&members, "PK\3\4", fields, name, content);
    }
    const std::string count = little_endian(names.size(), 2);
    return str_cat(members, directory, "PK\5\6", std::string(4, '\0'), count, count, little_endian(directory.size(), 4),
                   little_endian(members.size(), 6));
}

void try_document(std::string_view name, std::string_view bytes) {
    Reading reading;
    read_attachment(name, "", bytes, &reading);
    SANDSTORE_CHECK(reading.depth == 0 && reading.text.size() <= Reading::kTextBytesMax, "name=", name,
                    " depth=", reading.depth, " bytes=", reading.text.size());
}

}  // namespace
}  // namespace sandstore::search

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using sandstore::search::stored_archive;
    using sandstore::search::try_document;
    const std::string_view bytes = sandstore::text_of(data, size);
    for (const char* name : {"a.docx", "a.fodt", "a.eml", "a.vcf", "a.ipynb", "a.xml", "a.properties", "a.html"})
        try_document(name, bytes);
    if (!bytes.starts_with('<')) return 0;
    try_document("a.docx", stored_archive({"word/document.xml"}, bytes));
    try_document("a.xlsx",
                 stored_archive(
                     {"xl/workbook.xml", "xl/styles.xml", "xl/sharedStrings.xml", "xl/worksheets/sheet1.xml"}, bytes));
    try_document("a.epub", stored_archive({"META-INF/container.xml", "book.opf", "text.xhtml"}, bytes));
    return 0;
}
