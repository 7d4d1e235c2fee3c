// Json::parse(), on RapidJSON's event reader.
#ifdef __clang__  // RapidJSON 1.1.0 adds an offset to a null pointer to find out that its stack needs memory.
#pragma clang attribute push(__attribute__((no_sanitize("pointer-overflow"))), apply_to = function)
#endif
#include <rapidjson/error/en.h>
#include <rapidjson/memorystream.h>
#include <rapidjson/reader.h>
#ifdef __clang__
#pragma clang attribute pop
#endif

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>

#include "runtime/text/utf8.h"
#include "search/base/error.h"
#include "search/base/json.h"
#include "search/base/json_memory.h"
#include "search/base/json_size.h"
#include "search/base/json_text.h"

namespace sandstore::search {

// As the encoding of the input, it selects the Transcoder below.
struct JsonInputEncoding : rapidjson::UTF8<> {};

}  // namespace sandstore::search

// RapidJSON copies a string byte by byte. This copies up to the next byte that the reader has to look at.
template <>
struct rapidjson::Transcoder<sandstore::search::JsonInputEncoding, rapidjson::UTF8<>> {
    template <typename Output>
    static bool Transcode(MemoryStream& in, Output& out) {
        constexpr uint64_t kOnes = 0x0101'0101'0101'0101;
        const char* end = in.src_ + 1;
        for (uint64_t word = 0; in.end_ - end >= 8; end += 8) {
            std::memcpy(&word, end, sizeof(word));
            // The highest bit is set in the first byte that is a control character, a quote or a backslash.
            const uint64_t special =
                ((word - kOnes * ' ') | ((word ^ kOnes * '"') - kOnes) | ((word ^ kOnes * '\\') - kOnes)) & ~word &
                kOnes << 7;
            if (special == 0) continue;
            end += std::countr_zero(special) / 8;
            break;
        }
        const auto size = static_cast<SizeType>(end - in.src_);
        std::memcpy(out.Push(size), in.src_, size);
        in.src_ = end;
        return true;
    }

    template <typename Input, typename Output>
    static bool Validate(Input& in, Output& out) {
        return UTF8<>::Validate(in, out);
    }
};

namespace sandstore::search {
namespace {

constexpr std::string_view kJsonParseFailure = "json_parse_exception";
constexpr size_t kMembersComparedInPairs = 16;
constexpr size_t kKeyBytesShown = 100;
constexpr size_t kUnitEscapeBytes = 6;  // A backslash, "u" and four hexadecimal digits.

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
    explicit TreeBuilder(std::string_view text) : text_(text) {}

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
        if (values_ > charged_values_) charge_memory();
        if (open_.empty()) return &(root = std::move(value));
        Json& parent = *open_.back();
        return parent.is_array() ? &parent.push(std::move(value)) : &parent.add(key_, std::move(value));
    }
    void charge_memory() {
        const size_t counted = count_json_values(text_);
        charged_values_ = std::min(counted >= values_ ? counted : 2 * values_, Json::kValuesMax);
        JsonMemory::charge(charged_values_);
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
    std::string_view text_;
    size_t values_ = 0;
    size_t charged_values_ = JsonMemory::kUnchargedValues;
};

// Returns 0xd800 or 0xdc00 if the escape of a high or a low surrogate starts at `at`, and another value otherwise.
uint32_t surrogate_escaped_at(std::string_view text, size_t at) {
    if (text.size() - at < kUnitEscapeBytes || text.substr(at, 2) != "\\u") return 0;
    uint32_t unit = 0;
    std::from_chars(text.data() + at + 2, text.data() + at + kUnitEscapeBytes, unit, 16);
    return unit & 0xfc00;
}

// Java and JavaScript programs write half of a surrogate pair when they cut a string short. OpenSearch indexes it as
// U+FFFD, whereas RapidJSON refuses a high half and turns a low one into invalid UTF-8. Returns `text`, or if it has
// such escapes, a view of `*copy`, which has the same length.
std::string_view with_lone_surrogates_replaced(std::string_view text, std::string* copy) {
    for (size_t at = text.find('\\'); at != std::string_view::npos; at = text.find('\\', at + 2)) {
        const uint32_t half = surrogate_escaped_at(text, at);
        if (half == 0xd800 && surrogate_escaped_at(text, at + kUnitEscapeBytes) == 0xdc00) {
            at += kUnitEscapeBytes;
        } else if (half == 0xd800 || half == 0xdc00) {
            if (copy->empty()) *copy = text;
            copy->replace(at, kUnitEscapeBytes, "\\ufffd");
        }
    }
    return copy->empty() ? text : *copy;
}

[[noreturn]] void fail_at(std::string_view text, size_t offset, std::string_view problem) {
    const std::string_view before = text.substr(0, offset);
    const size_t line_start = before.rfind('\n') + 1;  // 0 without a newline.
    fail(400, kJsonParseFailure, problem, "\n at [line: ", std::count(before.begin(), before.end(), '\n') + 1,
         ", column: ", before.size() - line_start + 1, "]");
}

constexpr unsigned kJsonParseFlags = rapidjson::kParseCommentsFlag | rapidjson::kParseNumbersAsStringsFlag;

}  // namespace
}  // namespace sandstore::search

// RapidJSON refuses a number beyond the range of a double even when it returns only the text. This checks the syntax.
template <>
template <>
void rapidjson::GenericReader<sandstore::search::JsonInputEncoding, rapidjson::UTF8<>>::ParseNumber<
    sandstore::search::kJsonParseFlags>(MemoryStream& in, sandstore::search::TreeBuilder& builder) {
    const char* const start = in.src_;
    const auto skip_digits = [&in] {
        const char* const first = in.src_;
        while (in.Peek() >= '0' && in.Peek() <= '9') in.Take();
        return in.src_ != first;
    };
    Consume(in, '-');
    if (!Consume(in, '0') && !skip_digits()) return SetParseError(kParseErrorValueInvalid, in.Tell());
    if (Consume(in, '.') && !skip_digits()) return SetParseError(kParseErrorNumberMissFraction, in.Tell());
    if (Consume(in, 'e') || Consume(in, 'E')) {
        if (!Consume(in, '+')) Consume(in, '-');
        if (!skip_digits()) return SetParseError(kParseErrorNumberMissExponent, in.Tell());
    }
    if (!builder.RawNumber(start, static_cast<SizeType>(in.src_ - start), true))
        SetParseError(kParseErrorTermination, static_cast<size_t>(start - in.begin_));
}

namespace sandstore::search {

void refuse_huge_numbers(const Json& json) {
    for (const Json& item : json.items()) refuse_huge_numbers(item);
    for (const Json::Member& member : json.members()) refuse_huge_numbers(member.value);
    constexpr size_t kSafeDigitsMax = 300;
    const std::string& text = json.text();
    if (!json.is_number() || (text.size() <= kSafeDigitsMax && text.find_first_of("eE") == std::string::npos)) return;
    rapidjson::StringStream stream(text.c_str());
    rapidjson::BaseReaderHandler<> ignored;
    if (rapidjson::Reader().Parse<rapidjson::kParseNumbersAsStringsFlag>(stream, ignored).IsError())
        fail(400, kJsonParseFailure, "Number too big to be stored in double: ", text.substr(0, kKeyBytesShown));
}

Json Json::parse(std::string_view text) {
    if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
    if (const size_t valid = valid_utf8_prefix(text); valid < text.size()) fail_at(text, valid, "Invalid UTF-8 byte");
    if (text.size() > JsonMemory::kUnchargedTextBytes) JsonMemory::charge_text(text.size());
    std::string copy;
    text = with_lone_surrogates_replaced(text, &copy);
    rapidjson::MemoryStream stream(text.data(), text.size());
    rapidjson::GenericReader<JsonInputEncoding, rapidjson::UTF8<>> reader;
    TreeBuilder builder(text);
    // The builder limits the depth, and with it the reader's recursion.
    const rapidjson::ParseResult result = reader.Parse<kJsonParseFlags>(stream, builder);
    if (!builder.problem.empty()) fail_at(text, result.Offset(), builder.problem);
    if (result.IsError()) fail_at(text, result.Offset(), rapidjson::GetParseError_En(result.Code()));
    if (stream.Tell() < text.size()) fail_at(text, stream.Tell(), "Illegal character (code 0)");
    return std::move(builder.root);
}

}  // namespace sandstore::search
