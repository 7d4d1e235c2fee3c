// Json::parse(), on RapidJSON's event reader.
#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>

#include <algorithm>

#include "search/base/error.h"
#include "search/base/json.h"
#include "search/base/utf8.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kJsonParseFailure = "json_parse_exception";
constexpr size_t kMembersComparedInPairs = 16;
constexpr size_t kKeyBytesShown = 100;

// Returns a key that occurs twice, or null.
const std::string* duplicate_key(const std::vector<Json::Member>& members) {
    if (members.size() <= kMembersComparedInPairs) {
        for (size_t later = 1; later < members.size(); ++later) {
            for (size_t earlier = 0; earlier < later; ++earlier) {
                if (members[earlier].key == members[later].key) return &members[later].key;
            }
        }
        return nullptr;
    }
    std::vector<const std::string*> keys;
    keys.reserve(members.size());
    for (const Json::Member& member : members) keys.push_back(&member.key);
    std::sort(keys.begin(), keys.end(), [](const std::string* a, const std::string* b) { return *a < *b; });
    const auto found = std::adjacent_find(keys.begin(), keys.end(), [](auto* a, auto* b) { return *a == *b; });
    return found == keys.end() ? nullptr : *found;
}

// The handler's method names are RapidJSON's.
class TreeBuilder : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, TreeBuilder> {
 public:
    bool Null() { return place(Json()) != nullptr; }
    bool Bool(bool value) { return place(value) != nullptr; }
    bool RawNumber(const char* text, rapidjson::SizeType size, bool) {
        return place(Json::number(std::string(text, size))) != nullptr;
    }
    bool String(const char* text, rapidjson::SizeType size, bool) { return place(std::string(text, size)) != nullptr; }
    bool Key(const char* text, rapidjson::SizeType size, bool) {
        key_.assign(text, size);
        return true;
    }
    bool StartObject() { return open(Json::object()); }
    bool StartArray() { return open(Json::array()); }
    bool EndObject(rapidjson::SizeType) {
        if (const std::string* key = duplicate_key(open_.back()->members())) {
            problem = str_cat("Duplicate field '", std::string_view(*key).substr(0, kKeyBytesShown), "'");
            return false;
        }
        open_.pop_back();
        return true;
    }
    bool EndArray(rapidjson::SizeType) {
        open_.pop_back();
        return true;
    }

    Json root;
    std::string problem;

 private:
    Json* place(Json value) {
        if (++values_ > Json::kValuesMax) {
            problem = str_cat("The JSON text has more than ", Json::kValuesMax, " values");
            return nullptr;
        }
        if (open_.empty()) return &(root = std::move(value));
        Json& parent = *open_.back();
        return parent.is_array() ? &parent.push(std::move(value)) : &parent.add(key_, std::move(value));
    }
    bool open(Json container) {
        if (open_.size() >= Json::kDepthMax) {
            problem = str_cat("Document nesting depth exceeds the maximum allowed (", Json::kDepthMax, ")");
            return false;
        }
        Json* placed = place(std::move(container));
        open_.push_back(placed);
        return placed != nullptr;
    }

    std::vector<Json*> open_;  // Only the innermost container grows, so the pointers stay valid.
    std::string key_;
    size_t values_ = 0;
};

[[noreturn]] void fail_at(std::string_view text, size_t offset, std::string_view problem) {
    const std::string_view before = text.substr(0, offset);
    const size_t line_start = before.rfind('\n') + 1;  // 0 without a newline.
    fail(400, kJsonParseFailure, problem, "\n at [line: ", std::count(before.begin(), before.end(), '\n') + 1,
         ", column: ", before.size() - line_start + 1, "]");
}

}  // namespace

Json Json::parse(std::string_view text) {
    if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
    if (const size_t valid = valid_utf8_prefix(text); valid < text.size()) fail_at(text, valid, "Invalid UTF-8 byte");
    rapidjson::MemoryStream stream(text.data(), text.size());
    rapidjson::Reader reader;
    TreeBuilder builder;
    // The builder limits the depth, and with it the reader's recursion.
    const rapidjson::ParseResult result =
        reader.Parse<rapidjson::kParseCommentsFlag | rapidjson::kParseNumbersAsStringsFlag>(stream, builder);
    if (!builder.problem.empty()) fail_at(text, result.Offset(), builder.problem);
    if (result.IsError()) fail_at(text, result.Offset(), rapidjson::GetParseError_En(result.Code()));
    if (stream.Tell() < text.size()) fail_at(text, stream.Tell(), "Illegal character (code 0)");
    return std::move(builder.root);
}

}  // namespace sandstore::search
