// Streams XML through Expat, which loads no external entity. Names have no prefix, whatever their namespace.
#pragma once

#include <functional>
#include <string_view>

#include "services/search/readers/zip_archive.h"

namespace sandstore::search {

struct XmlElement {
    std::string_view attribute(std::string_view wanted) const;  // Empty if it has none.

    std::string_view name;
    const char** attributes;
};

struct XmlEvents {
    std::function<void(const XmlElement&)> start = {};
    std::function<void(std::string_view name)> end = {};
    std::function<void(std::string_view)> text = {};
};

using ByteSource = std::function<void(const ByteSink&)>;

ByteSource member_of(ZipArchive* zip, std::string_view name);  // The arguments must outlive it.

// Stops at an error, at an entity declaration and beyond Reading::kMarkupDepthMax, and notes that in `reading`.
void parse_xml(const ByteSource& source, const XmlEvents& events, Reading* reading);

// What the elements of a format mean. Each list has a space before and after each name.
struct XmlDialect {
    std::string_view shown;   // Their characters are text,
    std::string_view hidden;  // unless they are inside one of these.
    std::string_view lines;   // These start and end a line,
    std::string_view spaces;  // and these a word.
    std::string_view asides = {};
};

// `on_start` sees the elements that are not hidden, and returns false to hide one.
void read_xml_text(const ByteSource& source, const XmlDialect& dialect, Reading* reading,
                   const std::function<bool(const XmlElement&)>& on_start = {});

}  // namespace sandstore::search
