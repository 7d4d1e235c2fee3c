#include "search/phases/file_passages.h"

#include <algorithm>
#include <utility>

#include "search/base/json_size.h"
#include "search/index/attached_source.h"
#include "search/store/stored_documents.h"

namespace sandstore::search {

constexpr uint64_t kParsedFileKeyBits = uint64_t{5} << 61;
constexpr size_t kCachedFileBytesMin = 32 << 10;

ParsedDocument::ParsedDocument(StoredDocument stored, Budget* budget)
    : document(std::move(stored)), text(std::exchange(document.source, std::string())) {
    budget->work(text.size() / 4);
    source = Json::parse(text);
}

bool can_skip_stored_passages(const IndexDefinition& index, const HitOptions& options, bool are_passages) {
    const auto is_of_file = [](std::string_view name) {
        return !name.starts_with("passages") && name.find('*') == name.npos;
    };
    const auto is_known = [&](std::string_view name) {
        if (!are_passages) return is_of_file(name);
        return name == "passages.start" || name == "passages.end" || name == "passages.text";
    };
    const Json& highlighted = options.highlight.get("fields");
    if (!options.highlight.is_null() && (are_passages || !highlighted.is_object())) return false;
    return !options.source.includes.empty() && std::ranges::all_of(options.source.includes, is_known) &&
           std::ranges::all_of(highlighted.members(), is_of_file, &Json::Member::key) && options.fields.empty() &&
           !options.stored_fields && source_of(index);
}

std::shared_ptr<const ParsedDocument> load_without_passages(const SegmentReader& files, DocId file, Budget* budget) {
    BlockCache& cache = files.file().cache();
    const uint64_t owner = files.file().cache_owner();
    if (const BlockCache::Object cached = cache.find_object(owner, kParsedFileKeyBits | file))
        return std::static_pointer_cast<const ParsedDocument>(cached);
    // In a string, the quotes would be escaped.
    const auto parsed =
        std::make_shared<ParsedDocument>(read_document_until(files, file, R"(,"passages_status":)", "}"), budget);
    if (std::exchange(parsed->text, std::string()).size() >= kCachedFileBytesMin)
        cache.insert_object(owner, kParsedFileKeyBits | file, parsed, json_size(parsed->source).memory_bytes());
    return parsed;
}

Json passage_in(const Json& file, const SegmentReader& passages, DocId passage) {
    const std::string& content = file.get("content").text();
    const auto offset = [&](const char* field) {
        return std::min(static_cast<size_t>(passages.numbers(field).first(passage).value_or(0)), content.size());
    };
    const size_t start = offset("passages.start");
    const size_t end = offset("passages.end");
    return Json::object({{"start", start}, {"end", end}, {"text", content.substr(start, end - start)}});
}

}  // namespace sandstore::search
