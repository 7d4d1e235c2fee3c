#include "services/search/readers/reading.h"

#include <optional>
#include <utility>

#include "services/search/indexer/file_formats.h"
#include "services/search/indexer/plain_text.h"

namespace sandstore::search {

void Reading::add(std::string_view more) {
    const size_t free_bytes = kTextBytesMax - text.size();
    text += more.substr(0, free_bytes);
    if (more.size() > free_bytes) is_cut = true;
}

void Reading::separate(char space) {
    if (text.empty() || text.back() == '\n') return;
    if (text.back() == ' ') text.pop_back();
    add({&space, 1});
}

void Reading::add_file(std::string_view extension, std::string_view content_type, std::string_view bytes) {
    const bool is_long = bytes.size() > 2 * kTextBytesMax;
    std::optional<DecodedText> read = read_file_text(bytes.substr(0, 2 * kTextBytesMax), content_type, is_long);
    if (!read || !read->is_exact) has_skipped = true;
    if (!read) return;
    separate();
    add(without_markup(extension, content_type, std::move(read->text)));
    separate();
    if (is_long) is_cut = true;
}

void Reading::add_aside(std::string_view aside) {
    if (!aside.empty() && asides.size() <= kTextBytesMax) asides.append(aside) += '\n';
}

void Reading::set_aside(size_t start) {
    if (start >= text.size()) return;
    add_aside(std::string_view(text).substr(start));
    text.resize(start);
}

void Reading::add_embedded(std::string_view bytes) {
    if (embedded.size() == kEmbeddedFilesMax || bytes.size() > kEmbeddedBytesMax - embedded_bytes) {
        has_skipped = true;
        return;
    }
    embedded_bytes += embedded.emplace_back(bytes).size();
}

}  // namespace sandstore::search
