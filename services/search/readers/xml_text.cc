#include "services/search/readers/xml_text.h"

#include <expat.h>

#include <memory>
#include <new>
#include <string>
#include <vector>

#include "services/search/indexer/charsets.h"
#include "services/search/readers/mime_text.h"

namespace sandstore::search {
namespace {

constexpr size_t kLegacyXmlBytesMax = size_t{16} << 20;

std::string_view local_name(std::string_view name) {
    return name == "dc:date" ? name : name.substr(name.find(':') + 1);  // OpenDocument also has text:date.
}

bool is_listed(std::string_view list, std::string_view name) {
    for (size_t at = list.find(name, 1); !name.empty() && at != list.npos; at = list.find(name, at + 1)) {
        if (list[at - 1] == ' ' && list[at + name.size()] == ' ') return true;
    }
    return false;
}

struct XmlParse {
    XML_Parser parser;
    const XmlEvents& events;
    size_t depth = 0;
};

// `encoding` overrides the declared one, unless it is null.
XML_Error run_expat(const ByteSource& source, const char* encoding, const XmlEvents& events) {
    const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(encoding), XML_ParserFree);
    if (!parser) throw std::bad_alloc();
    XmlParse parse = {parser.get(), events};
    XML_SetUserData(parser.get(), &parse);
    XML_SetStartElementHandler(parser.get(), [](void* data, const char* name, const char** attributes) {
        XmlParse& self = *static_cast<XmlParse*>(data);
        if (++self.depth > Reading::kMarkupDepthMax) XML_StopParser(self.parser, XML_FALSE);
        if (self.events.start) self.events.start({local_name(name), attributes});
    });
    XML_SetEndElementHandler(parser.get(), [](void* data, const char* name) {
        XmlParse& self = *static_cast<XmlParse*>(data);
        --self.depth;
        if (self.events.end) self.events.end(local_name(name));
    });
    XML_SetCharacterDataHandler(parser.get(), [](void* data, const char* text, int length) {
        const XmlParse& self = *static_cast<XmlParse*>(data);
        if (self.events.text) self.events.text({text, static_cast<size_t>(length)});
    });
    XML_SetEntityDeclHandler(
        parser.get(), [](void* data, auto...) { XML_StopParser(static_cast<XmlParse*>(data)->parser, XML_FALSE); });
    bool is_valid = true;
    source([&](std::string_view piece) {
        is_valid = XML_Parse(parser.get(), piece.data(), static_cast<int>(piece.size()), 0) == XML_STATUS_OK;
        return is_valid;
    });
    if (is_valid) XML_Parse(parser.get(), "", 0, 1);
    if (XML_GetErrorCode(parser.get()) == XML_ERROR_NO_MEMORY) throw std::bad_alloc();
    return XML_GetErrorCode(parser.get());
}

}  // namespace

std::string_view XmlElement::attribute(std::string_view wanted) const {
    for (const char** pair = attributes; *pair != nullptr; pair += 2) {
        if (local_name(pair[0]) == wanted) return pair[1];
    }
    return "";
}

ByteSource member_of(ZipArchive* zip, std::string_view name) {
    return [zip, name](const ByteSink& sink) { zip->stream(name, sink); };
}

void parse_xml(const ByteSource& source, const XmlEvents& events, Reading* reading) {
    XML_Error error = run_expat(source, nullptr, events);
    // Expat knows only UTF-8, UTF-16 and Latin-1. It stops at the declaration of another encoding, before any event.
    if (error == XML_ERROR_UNKNOWN_ENCODING) {
        std::string bytes;
        source([&bytes](std::string_view piece) { return bytes.append(piece).size() <= kLegacyXmlBytesMax; });
        const std::string text = decode_labelled(declared_charset("", bytes), bytes, reading);
        error = run_expat([&text](const ByteSink& sink) { sink(text); }, "UTF-8", events);
    }
    if (!reading->is_cut && error != XML_ERROR_NONE) reading->has_skipped = true;
}

void read_xml_text(const ByteSource& source, const XmlDialect& dialect, Reading* reading,
                   const std::function<bool(const XmlElement&)>& on_start) {
    int shown = 0;   // Both count open elements.
    int hidden = 0;  // From the outermost hidden one on.
    std::vector<size_t> aside_starts;
    const auto cross = [&](std::string_view name, int step) {
        if (is_listed(dialect.asides, name) && step > 0) {
            aside_starts.push_back(reading->text.size());
        } else if (is_listed(dialect.asides, name)) {
            reading->set_aside(aside_starts.back());
            aside_starts.pop_back();
        }
        if (is_listed(dialect.shown, name)) shown += step;
        if (is_listed(dialect.lines, name)) reading->separate();
        if (is_listed(dialect.spaces, name)) reading->separate(' ');
    };
    const XmlEvents events = {
        .start =
            [&](const XmlElement& element) {
                if (hidden > 0 || is_listed(dialect.hidden, element.name) || (on_start && !on_start(element))) {
                    ++hidden;
                } else {
                    cross(element.name, 1);
                }
            },
        .end =
            [&](std::string_view name) {
                if (hidden == 0) return cross(name, -1);
                --hidden;
            },
        .text = [&](std::string_view text) { reading->add(shown > 0 && hidden == 0 ? text : ""); }};
    parse_xml(source, events, reading);
    reading->separate();
}

}  // namespace sandstore::search
