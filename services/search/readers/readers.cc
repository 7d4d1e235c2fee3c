#include "services/search/readers/readers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "search/base/error.h"
#include "search/base/json.h"
#include "services/search/indexer/file_formats.h"

namespace sandstore::search {
namespace {

bool read_pdf(std::string_view bytes, Reading* reading) {
    if (bytes.substr(0, kDocumentHeadBytes).find("%PDF-") == bytes.npos) return false;
    reading->add_embedded(bytes);
    return true;
}

bool read_image(std::string_view bytes, Reading* reading) {
    if (!is_image(bytes)) return false;
    reading->add_embedded(bytes);
    return true;
}

// Jupyter's cells and their textual outputs, without the images.
bool read_notebook(std::string_view bytes, Reading* reading) {
    Json notebook;
    try {
        notebook = Json::parse(bytes);
    } catch (const Error&) {
        reading->has_skipped = true;
    }
    const auto add = [reading](const Json& lines, std::string_view extension = "txt") {
        std::string text = lines.text();
        for (const Json& line : lines.items()) text += line.text();
        reading->add_file(extension, "", text);
    };
    for (const Json& cell : notebook.get("cells").items()) {
        add(cell.get("source"));
        for (const Json& output : cell.get("outputs").items()) {
            for (const char* field : {"text", "ename", "evalue"}) add(output.get(field));
            for (const char* type : {"text/plain", "text/markdown", "text/latex"}) add(output.get("data").get(type));
            add(output.get("data").get("text/html"), "html");
            for (const Json& line : output.get("traceback").items()) add(line);
        }
    }
    return notebook.get("cells").is_array();
}

struct FormatReader {
    DocumentFormat format;
    bool (*read)(std::string_view bytes, Reading* reading);
};
constexpr FormatReader kFormatReaders[] = {
    {DocumentFormat::kPdf, read_pdf},
    {DocumentFormat::kPackage, read_package},
    {DocumentFormat::kFlatOpenDocument, read_flat_open_document},
    {DocumentFormat::kRtf, read_rtf},
    {DocumentFormat::kMail, read_mail},
    {DocumentFormat::kCard, read_card},
    {DocumentFormat::kNotebook, read_notebook},
    {DocumentFormat::kImage, read_image},
};

const FormatReader* reader_of(DocumentFormat format) {
    const FormatReader* found = std::ranges::find(kFormatReaders, format, &FormatReader::format);
    return found == std::end(kFormatReaders) ? nullptr : found;
}

}  // namespace

bool has_reader(DocumentFormat format) {
    return reader_of(format) != nullptr;
}

void read_document(DocumentFormat format, std::string_view bytes, Reading* reading) {
    const NestedPart part(reading);
    if (!part.may_be_read()) return;
    const FormatReader* reader = reader_of(format);
    if (reader == nullptr) {
        reading->has_skipped = true;
    } else if (!reader->read(bytes, reading)) {
        reading->add_file("", "", bytes);
    }
    reading->separate();
    reading->add(std::exchange(reading->asides, {}));
}

void read_attachment(std::string_view name, std::string_view content_type, std::string_view bytes, Reading* reading) {
    const std::string extension = extension_of(name);
    const DocumentFormat format = document_type_of(extension, content_type, bytes).format;
    if (format == DocumentFormat::kNone) {
        reading->add_file(extension, content_type, bytes);
    } else {
        read_document(format, bytes, reading);
    }
}

}  // namespace sandstore::search
