// XML as S3 uses it: elements with either text or other elements. pugixml reads it; it knows no entities of its own.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/text.h"

namespace sandstore::s3 {

// All of it throws MalformedXML.
struct Element {
    // `root`: the name that it must have. Empty: any.
    static Element parse(std::string_view document, std::string_view root);

    explicit operator bool() const { return !name.empty(); }
    // The one child that is called so, or one without a name.
    const Element& operator[](std::string_view child) const;
    const Element& needed(std::string_view child) const;
    std::vector<const Element*> all(std::string_view child) const;
    // What is misspelt must not count as left out: a rule would concern more than was meant.
    void allow_only(std::initializer_list<std::string_view> known) const;
    size_t choice(std::initializer_list<std::string_view> words) const;  // Which of them its text is.
    bool is_true() const;                                                // Not when it is missing.

    std::string name;
    std::string text;
    std::vector<Element> children;
};

// Names must outlive it.
class XmlWriter {
 public:
    XmlWriter() = default;                      // Of elements that go into another one.
    explicit XmlWriter(std::string_view root);  // Of a document.

    XmlWriter& open(std::string_view name, std::string_view attributes = "");
    XmlWriter& close();
    XmlWriter& add(std::string_view name, const TextPiece& value);
    XmlWriter& add_text(std::string_view text);
    XmlWriter& add_raw(std::string_view elements);
    std::string finish();  // Closes what is open.

 private:
    std::string text_;
    std::vector<std::string_view> open_;
};

}  // namespace sandstore::s3
