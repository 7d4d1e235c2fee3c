// Office Open XML (ECMA-376), OpenDocument and EPUB.
#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <vector>

#include "runtime/text/percent.h"
#include "search/base/values.h"
#include "services/search/readers/readers.h"
#include "services/search/readers/scans.h"
#include "services/search/readers/workbook.h"
#include "services/search/readers/xml_text.h"

namespace sandstore::search {
namespace {

constexpr size_t kWholeMemberBytesMax = size_t{16} << 20;

// `Fallback` repeats its sibling for older programs.
constexpr std::string_view kOfficeTextParts =
    "word/document*.xml word/footnotes*.xml word/endnotes*.xml word/header*.xml word/footer*.xml word/comments.xml "
    "ppt/slides/*.xml ppt/notesslides/*.xml ppt/comments/*.xml ppt/slidelayouts/*.xml ppt/slidemasters/*.xml "
    "xl/comments*.xml xl/threadedcomments/*.xml xl/drawings/*.xml */diagrams/data*.xml */charts/chart*.xml";
constexpr XmlDialect kOfficeDialect = {.shown = " t text v pt ",
                                       .hidden = " del moveFrom Fallback rPh rt fld ",
                                       .lines = " p br cr text ",
                                       .spaces = " tab ptab v pt "};

constexpr XmlDialect kOpenDialect = {
    .shown = " p h header-decl footer-decl date-time-decl mtext mi mn ",
    .hidden = " tracked-changes binary-data ruby-text dc:date page-number page-count sheet-name ",
    .lines = " p h line-break header-decl footer-decl date-time-decl ",
    .spaces = " s tab creator creator-initials frame title desc mtext mi mn ",
    .asides = " annotation note "};

constexpr XmlDialect kPropertiesDialect = {.shown = " title subject keywords keyword ",
                                           .hidden = "",
                                           .lines = " title subject keywords keyword ",
                                           .spaces = ""};

void read_office_part(ZipArchive* zip, const std::string& part, Reading* reading) {
    // Slides show the text of their templates, but not the prompts in its placeholders.
    const bool is_template = part.starts_with("ppt/slidelayouts/") || part.starts_with("ppt/slidemasters/");
    bool is_placeholder = false;
    const auto on_start = [&](const XmlElement& element) {
        if (element.name == "noBreakHyphen") reading->add("-");
        if (element.name == "textpath") reading->add_aside(element.attribute("string"));  // A watermark or WordArt.
        if (element.name == "listEntry") reading->add_aside(element.attribute("val"));
        if (element.name == "sp" || element.name == "ph") is_placeholder = element.name == "ph";
        return !is_template || !is_placeholder || element.name != "txBody";
    };
    read_xml_text(member_of(zip, part), kOfficeDialect, reading, on_start);
}

void read_office_package(ZipArchive* zip, Reading* reading) {
    if (zip->has("xl/workbook.xml")) read_workbook(zip, reading);
    for (const std::string& pattern : split_list(kOfficeTextParts, ' ')) {
        for (const std::string& part : zip->find(pattern)) read_office_part(zip, part, reading);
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
    const bool is_text = head.find("opendocument.text") != head.npos;
    bool is_template = false;  // The page styles of sheets and slides have placeholders beside the author's words.
    const auto on_start = [&](const XmlElement& element) {
        const std::string_view name = element.name;
        if (name == "master-styles" || name == "body") is_template = name != "body" && !is_text;
        if (name == "object-ole") reading->has_skipped = true;
        if (is_spreadsheet && name == "table") reading->add_aside(element.attribute("name"));
        for (const char* field : {"current-value", "label"}) reading->add_aside(element.attribute(field));  // Of forms.
        if (name == "table-cell") {
            end_cell();
            stored = element.attribute("date-value").substr(0, element.attribute("date-value").find('T'));
            if (stored.empty()) stored = element.attribute("value");
            cell_start = reading->text.size();
        }
        return !is_template || (element.attribute("class").empty() && element.attribute("display") != "false" &&
                                name != "date" && name != "time");
    };
    read_xml_text(source, kOpenDialect, reading, on_start);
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
        return true;
    };
    read_xml_text(member_of(zip, package), {" title creator ", "", " title creator ", ""}, reading, note_item);
    for (const std::string& id : spine) {
        const std::string name = percent_decode(items[id], false).value_or(items[id]);
        const std::filesystem::path path = std::filesystem::path(package).parent_path() / name;
        reading->add_file("xhtml", "", zip->read(path.lexically_normal().string(), kWholeMemberBytesMax));
    }
}

size_t count_letters(std::string_view text) {
    const auto starts_letter = [](unsigned char byte) { return byte != ' ' && byte != '\n' && (byte & 0xC0) != 0x80; };
    return static_cast<size_t>(std::ranges::count_if(text, starts_letter));
}

// Reads only the member's start, since it may be a large video.
bool is_picture(ZipArchive* zip, std::string_view name) {
    bool has_signature = false;
    zip->stream(name, [&has_signature](std::string_view piece) {
        has_signature = is_image(piece);
        return false;
    });
    return has_signature;
}

// Beside a caption, only large pictures count, so that a short letter is not reported for its logo.
void add_pasted_scans(ZipArchive* zip, bool has_no_text, Reading* reading) {
    for (const char* pattern : {"*/media/*", "pictures/*"}) {
        for (const std::string& part : zip->find(pattern)) {
            if (!has_no_text && !is_picture(zip, part)) continue;
            const std::string picture = zip->read(part, kWholeMemberBytesMax);
            if (is_image(picture) && (has_no_text || may_show_a_page(picture))) reading->add_embedded(picture);
        }
    }
}

}  // namespace

bool read_package(std::string_view bytes, Reading* reading) {
    if (!bytes.starts_with("PK\3\4")) return false;
    ZipArchive zip(bytes, reading);
    const size_t start = reading->text.size();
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
    const size_t letters = count_letters(std::string_view(reading->text).substr(start));
    if (letters <= kStampLettersMax) add_pasted_scans(&zip, letters == 0, reading);
    // The title of a pasted scan must not make it count as read.
    if (letters == 0) return true;
    for (const char* pattern : {"docprops/core.xml", "meta.xml"}) {
        for (const std::string& part : zip.find(pattern))
            read_xml_text(member_of(&zip, part), kPropertiesDialect, reading);
    }
    return true;
}

bool read_flat_open_document(std::string_view bytes, Reading* reading) {
    const size_t type = bytes.find("application/vnd.oasis.opendocument.");
    if (type == bytes.npos) return false;
    const ByteSource whole = [bytes](const ByteSink& sink) { sink(bytes); };
    read_open_document(whole, bytes.substr(type, bytes.find('>', type) - type), reading);
    constexpr std::string_view kMetaEnd = "</office:meta>";
    const size_t meta = bytes.find("<office:meta>");
    if (const size_t end = bytes.find(kMetaEnd, meta); end != bytes.npos) {
        const ByteSource properties = [&](const ByteSink& sink) {
            sink(bytes.substr(meta, end + kMetaEnd.size() - meta));
        };
        read_xml_text(properties, kPropertiesDialect, reading);
    }
    return true;
}

}  // namespace sandstore::search
