// Office Open XML (ECMA-376), OpenDocument and EPUB.
#include <filesystem>
#include <map>
#include <optional>
#include <vector>

#include "runtime/text/percent.h"
#include "search/base/values.h"
#include "services/search/readers/readers.h"
#include "services/search/readers/workbook.h"
#include "services/search/readers/xml_text.h"

namespace sandstore::search {
namespace {

constexpr size_t kWholeMemberBytesMax = size_t{16} << 20;

// The templates of slides are left out. `Fallback` repeats its sibling for older programs.
constexpr std::string_view kOfficeTextParts =
    "word/document*.xml word/footnotes*.xml word/endnotes*.xml word/header*.xml word/footer*.xml word/comments.xml "
    "ppt/slides/*.xml ppt/notesslides/*.xml ppt/comments/*.xml xl/comments*.xml xl/drawings/*.xml "
    "*/diagrams/data*.xml */charts/chart*.xml";
constexpr XmlDialect kOfficeDialect = {.shown = " t text v ",
                                       .hidden = " del moveFrom Fallback rPh rt fld ",
                                       .lines = " p br cr text ",
                                       .spaces = " tab ptab v "};

// Only in a text document do the page styles hold the author's words, and not placeholders.
constexpr XmlDialect kOpenTextDialect = {.shown = " p h ",
                                         .hidden = " tracked-changes binary-data ruby-text dc:date page-number ",
                                         .lines = " p h line-break ",
                                         .spaces = " s tab creator creator-initials frame title desc ",
                                         .asides = " annotation note "};
constexpr XmlDialect kOpenOtherDialect = {kOpenTextDialect.shown,
                                          " tracked-changes binary-data ruby-text dc:date page-number master-styles ",
                                          kOpenTextDialect.lines, kOpenTextDialect.spaces, kOpenTextDialect.asides};

void read_office_package(ZipArchive* zip, Reading* reading) {
    if (zip->has("xl/workbook.xml")) read_workbook(zip, reading);
    const auto add_hyphen = [reading](const XmlElement& element) {
        if (element.name == "noBreakHyphen") reading->add("-");
    };
    for (const std::string& pattern : split_list(kOfficeTextParts, ' ')) {
        for (const std::string& part : zip->find(pattern))
            read_xml_text(member_of(zip, part), kOfficeDialect, reading, add_hyphen);
    }
    // Converters embed their input, such as HTML, and leave the conversion to Word.
    for (const char* pattern : {"word/a*chunk*", "*/embeddings/*.*"}) {
        for (const std::string& part : zip->find(pattern))
            read_attachment(part, "", zip->read(part, kWholeMemberBytesMax), reading);
    }
}

// `head` holds the document's media type.
void read_open_document(const ByteSource& source, std::string_view head, Reading* reading) {
    const bool is_spreadsheet = head.find("opendocument.spreadsheet") != head.npos;
    std::string stored;  // The last cell's value, which is also added unless the cell shows just that.
    size_t cell_start = 0;
    const auto end_cell = [&] {
        if (!stored.empty() && reading->text.find(stored, cell_start) == stored.npos) reading->add_aside(stored);
    };
    const auto note_cell = [&](const XmlElement& element) {
        if (is_spreadsheet && element.name == "table") reading->add(element.attribute("name"));
        if (element.name != "table-cell") return;
        end_cell();
        stored = element.attribute("date-value").substr(0, element.attribute("date-value").find('T'));
        if (stored.empty()) stored = element.attribute("value");
        cell_start = reading->text.size();
    };
    const bool is_text = head.find("opendocument.text") != head.npos;
    read_xml_text(source, is_text ? kOpenTextDialect : kOpenOtherDialect, reading, note_cell);
    end_cell();
}

void read_epub(ZipArchive* zip, Reading* reading) {
    std::string package;
    const auto note_package = [&](const XmlElement& element) {
        if (element.name == "rootfile" && package.empty()) package = element.attribute("full-path");
    };
    parse_xml(member_of(zip, "meta-inf/container.xml"), {note_package}, reading);
    std::map<std::string, std::string> items;
    std::vector<std::string> spine;
    const auto note_item = [&](const XmlElement& element) {
        if (element.name == "item") items.emplace(element.attribute("id"), element.attribute("href"));
        if (element.name == "itemref" && spine.size() < ZipArchive::kMembersMax)
            spine.emplace_back(element.attribute("idref"));
    };
    read_xml_text(member_of(zip, package), {" title creator ", "", " title creator ", ""}, reading, note_item);
    for (const std::string& id : spine) {
        const std::string name = percent_decode(items[id], false).value_or(items[id]);
        const std::filesystem::path path = std::filesystem::path(package).parent_path() / name;
        reading->add_file("xhtml", "", zip->read(path.lexically_normal().string(), kWholeMemberBytesMax));
    }
}

}  // namespace

bool read_package(std::string_view bytes, Reading* reading) {
    if (!bytes.starts_with("PK\3\4")) return false;
    ZipArchive zip(bytes, reading);
    if (zip.has("meta-inf/container.xml")) {
        read_epub(&zip, reading);
    } else if (zip.has("content.xml")) {
        const std::string type = zip.has("mimetype") ? zip.read("mimetype", kDocumentHeadBytes) : "";
        for (const char* pattern : {"content.xml", "styles.xml", "*/content.xml"}) {
            for (const std::string& part : zip.find(pattern)) read_open_document(member_of(&zip, part), type, reading);
        }
    } else if (!zip.find("word/document*.xml").empty() || zip.has("xl/workbook.xml") ||
               zip.has("ppt/presentation.xml")) {
        read_office_package(&zip, reading);
    } else {
        reading->has_skipped = true;
    }
    return true;
}

bool read_flat_open_document(std::string_view bytes, Reading* reading) {
    const size_t type = bytes.find("application/vnd.oasis.opendocument.");
    if (type == bytes.npos) return false;
    const ByteSource whole = [bytes](const ByteSink& sink) { sink(bytes); };
    read_open_document(whole, bytes.substr(type, bytes.find('>', type) - type), reading);
    return true;
}

}  // namespace sandstore::search
