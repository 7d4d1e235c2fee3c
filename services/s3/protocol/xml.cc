#include "services/s3/protocol/xml.h"

#include <algorithm>
#include <pugixml.hpp>

#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr int kDepthMax = 12;
constexpr ptrdiff_t kTagsMax = 200'000;

Element element_of(const pugi::xml_node& node, int depth) {
    if (depth > kDepthMax) fail(kMalformedXml, "The XML is nested too deeply");
    const std::string_view name = node.name();
    Element element{std::string(name.substr(name.find(':') + 1)), "", {}};
    for (const pugi::xml_node& child : node.children()) {
        if (child.type() == pugi::node_element) {
            element.children.push_back(element_of(child, depth + 1));
        } else {
            element.text += child.value();
        }
    }
    return element;
}

// The parser would end a text there, and a key that is cut short is another key.
bool names_zero(std::string_view document) {
    for (size_t at = document.find("&#"); at != std::string_view::npos; at = document.find("&#", at + 1)) {
        const std::string_view rest = document.substr(at + 2, 12);
        const bool is_hex = rest.starts_with('x');
        const auto number = whole_number(rest.substr(0, rest.find(';')).substr(is_hex), is_hex ? 16 : 10);
        if (!number || *number == 0 || *number > 0x10ffff || rest.find(';') == std::string_view::npos) return true;
    }
    return document.find('\0') != std::string_view::npos;
}

}  // namespace

Element Element::parse(std::string_view document, std::string_view root) {
    if (std::ranges::count(document, '<') > kTagsMax) fail(kMalformedXml, "The XML has too many elements");
    if (names_zero(document)) fail(kMalformedXml, "The XML contains an invalid character");
    pugi::xml_document tree;
    // Line ends stay as they are: some clients do not escape those in keys.
    constexpr unsigned kHow =
        pugi::parse_cdata | pugi::parse_escapes | pugi::parse_ws_pcdata_single | pugi::parse_doctype;
    const pugi::xml_parse_result result = tree.load_buffer(document.data(), document.size(), kHow, pugi::encoding_utf8);
    if (!result) fail(kMalformedXml, str_cat("The XML is not well-formed: ", result.description()));
    if (tree.first_child() != tree.last_child())
        fail(kMalformedXml, "The XML must have a single root element and no DTD");
    Element element = element_of(tree.first_child(), 0);
    if (!root.empty() && element.name != root) fail(kMalformedXml, str_cat("The XML root element must be ", root));
    return element;
}

std::vector<const Element*> Element::all(std::string_view child) const {
    std::vector<const Element*> found;
    for (const Element& each : children) {
        if (each.name == child) found.push_back(&each);
    }
    return found;
}

const Element& Element::operator[](std::string_view child) const {
    static const Element kMissing;
    const std::vector<const Element*> found = all(child);
    if (found.size() > 1) fail(kMalformedXml, str_cat(name, " has more than one ", child));
    return found.empty() ? kMissing : *found[0];
}

const Element& Element::needed(std::string_view child) const {
    const Element& found = (*this)[child];
    if (!found) fail(kMalformedXml, str_cat(name, " requires ", child));
    return found;
}

void Element::allow_only(std::initializer_list<std::string_view> known) const {
    if (!trimmed(text).empty()) fail(kMalformedXml, str_cat(name, " has text outside of its elements"));
    for (const Element& child : children) {
        if (std::ranges::count(known, child.name) == 0)
            fail(kMalformedXml, str_cat(name, " must not contain ", url_encode(child.name)));
    }
}

size_t Element::choice(std::initializer_list<std::string_view> words) const {
    const auto* found = std::ranges::find(words, trimmed(text));
    if (found != words.end()) return static_cast<size_t>(found - words.begin());
    std::string message = str_cat(name, " must be one of:");
    for (const std::string_view word : words) str_append(&message, " ", word);
    fail(kMalformedXml, message);
}

bool Element::is_true() const {
    return *this && choice({"false", "true", "FALSE", "TRUE"}) % 2 == 1;
}

XmlWriter::XmlWriter(std::string_view root) : text_("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n") {
    open(root, root == "Error" ? "" : R"( xmlns="http://s3.amazonaws.com/doc/2006-03-01/")");
}

XmlWriter& XmlWriter::open(std::string_view name, std::string_view attributes) {
    (text_ += '<').append(name).append(attributes) += '>';
    open_.push_back(name);
    return *this;
}

XmlWriter& XmlWriter::close() {
    text_.append("</").append(open_.back()) += '>';
    open_.pop_back();
    return *this;
}

XmlWriter& XmlWriter::add(std::string_view name, const TextPiece& value) {
    return open(name).add_text(value.text()).close();
}

XmlWriter& XmlWriter::add_text(std::string_view text) {
    const auto is_special = [](unsigned char c) { return c < ' ' || c == '<' || c == '>' || c == '&'; };
    while (true) {
        const auto* special = std::ranges::find_if(text, is_special);
        text_.append(text.begin(), static_cast<size_t>(special - text.begin()));
        if (special == text.end()) return *this;
        text_ += *special == '<'   ? "&lt;"
                 : *special == '>' ? "&gt;"
                 : *special == '&' ? "&amp;"
                                   : str_format("&#x%X;", *special);
        text = {special + 1, text.end()};
    }
}

XmlWriter& XmlWriter::add_raw(std::string_view elements) {
    text_ += elements;
    return *this;
}

std::string XmlWriter::finish() {
    while (!open_.empty()) close();
    return std::move(text_);
}

}  // namespace sandstore::s3
