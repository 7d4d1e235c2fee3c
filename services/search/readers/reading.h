// What the readers have found in one document so far, and the limits that they share.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search {

struct Reading {
    static constexpr size_t kTextBytesMax = size_t{4} << 20;
    static constexpr size_t kEmbeddedBytesMax = size_t{32} << 20;  // Of all `embedded`.
    static constexpr size_t kEmbeddedFilesMax = 256;
    static constexpr uint64_t kExpandedBytesMax = uint64_t{256} << 20;  // Decompressed from all archives.
    static constexpr int kPartDepthMax = 16;                            // Of attachments and MIME parts.
    static constexpr size_t kMarkupDepthMax = 256;                      // Of XML elements and RTF groups.

    void add(std::string_view more);
    void separate(char space = '\n');  // Ends a word.
    // Adds what a person sees of a text file, as a paragraph. Binary bytes are skipped.
    void add_file(std::string_view extension, std::string_view content_type, std::string_view bytes);
    void add_embedded(std::string_view bytes);
    // An aside, such as a footnote, follows its document's text, so that it splits no word or phrase.
    void add_aside(std::string_view aside);
    void set_aside(size_t start);  // Turns the text from this offset on into one.

    std::string text;  // Mostly UTF-8.
    std::string asides;
    std::vector<std::string> embedded;  // PDFs and images, which the caller reads.
    bool is_cut = false;                // A limit of size was reached, and the readers stop.
    bool has_skipped = false;           // A part is damaged, encrypted or nested too deeply, or has no reader.
    uint64_t expanded_bytes = 0;
    size_t embedded_bytes = 0;
    int depth = 0;
};

// Counts one level of Reading::depth while it exists.
class NestedPart {
 public:
    explicit NestedPart(Reading* reading) : reading_(*reading) {
        if (++reading_.depth > Reading::kPartDepthMax) reading_.has_skipped = true;
    }
    NestedPart(const NestedPart&) = delete;
    NestedPart& operator=(const NestedPart&) = delete;
    ~NestedPart() { --reading_.depth; }

    bool may_be_read() const { return reading_.depth <= Reading::kPartDepthMax && !reading_.is_cut; }

 private:
    Reading& reading_;
};

}  // namespace sandstore::search
