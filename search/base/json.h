// A JSON value that keeps the order of members and the text of numbers, as OpenSearch's API requires. RapidJSON does
// the parsing. Functions that can fail throw Error (error.h) with status 400.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sandstore::search {

class Json {
 public:
    enum class Kind : uint8_t { kNull, kBool, kNumber, kString, kArray, kObject, kRaw };
    struct Member;

    static constexpr int kDepthMax = 200;                  // Of arrays and objects, so that recursion is safe.
    static constexpr size_t kValuesMax = size_t{2} << 20;  // In one text, which bounds the tree's memory.

    Json();  // null
    Json(bool value);
    template <std::integral Integer>
    Json(Integer value) : Json(Kind::kNumber, std::to_string(value)) {}
    Json(double value);  // Written as Java does: 1.0, 1.0E10. NaN and infinities become strings.
    Json(float value);   // The shortest text that identifies the 32-bit value.
    Json(std::string value);
    Json(std::string_view value);
    Json(const char* value);
    // Out of line, which keeps the code of callers small.
    Json(const Json& other);
    Json(Json&& other) noexcept;
    Json& operator=(const Json& other);
    Json& operator=(Json&& other) noexcept;
    ~Json();

    static Json array();
    static Json array(std::initializer_list<Json> items);
    static Json object();
    static Json object(std::initializer_list<Member> members);  // Json::object({{"a", 1}, {"b", "x"}})
    static Json number(std::string text);                       // `text` must be a JSON number.
    static Json raw(std::string text);  // Valid JSON that dump() copies byte for byte, such as a document's source.

    // Accepts comments. Throws json_parse_exception for bad syntax, invalid UTF-8, duplicate keys, text after the
    // value, and input beyond the limits above.
    static Json parse(std::string_view text);
    // With `pretty`, indents as OpenSearch does, raw values included, and ends with a newline.
    std::string dump(bool pretty = false) const;
    void append_to(std::string* out) const;

    Kind kind() const { return kind_; }
    bool is_null() const { return kind_ == Kind::kNull; }
    bool is_bool() const { return kind_ == Kind::kBool; }
    bool is_number() const { return kind_ == Kind::kNumber; }
    bool is_integer() const;  // A number without a fraction or an exponent, of any size.
    bool is_string() const { return kind_ == Kind::kString; }
    bool is_array() const { return kind_ == Kind::kArray; }
    bool is_object() const { return kind_ == Kind::kObject; }
    bool is_scalar() const { return is_bool() || is_number() || is_string(); }
    std::string_view token_name() const;  // As in OpenSearch's messages: VALUE_STRING, START_OBJECT and so on.

    // A string's content, a number as it was written, "true" or "false", or raw JSON. Empty for other kinds.
    const std::string& text() const { return text_; }

    // Conversions as lenient as OpenSearch's: "7" and 7.9 are the integer 7, "true" is a boolean, and any scalar is a
    // string. They throw for other values and for integers out of range, naming the value `name`.
    bool as_bool(std::string_view name) const;
    int64_t as_int64(std::string_view name) const;
    int32_t as_int32(std::string_view name) const;
    double as_double(std::string_view name) const;  // Always finite.
    const std::string& as_string(std::string_view name) const;
    const std::vector<Json>& as_array(std::string_view name) const;
    const std::vector<Member>& as_object(std::string_view name) const;
    std::vector<std::string> as_strings(std::string_view name) const;  // Of one scalar or an array of scalars.

    // Empty unless the value is of that kind.
    const std::vector<Json>& items() const { return items_; }
    std::vector<Json>& items() { return items_; }
    const std::vector<Member>& members() const { return members_; }
    std::vector<Member>& members() { return members_; }

    // These search the members one by one. Pointers and references last until the object changes.
    const Json* find(std::string_view key) const;  // Null if absent.
    Json* find(std::string_view key);
    const Json& get(std::string_view key) const;  // A null value if absent.
    Json& operator[](std::string_view key);       // Adds a null member if absent. A null value becomes an object.
    bool erase(std::string_view key);

    // These append without a search and return the new element. A null value becomes an object or an array.
    Json& add(std::string key, Json value);
    Json& push(Json value);

    // Ignores the order of members. Integers are compared with integers exactly, and others as doubles.
    bool operator==(const Json& other) const;

 private:
    Json(Kind kind, std::string text);

    Kind kind_ = Kind::kNull;
    std::string text_;
    std::vector<Json> items_;
    std::vector<Member> members_;
};

struct Json::Member {
    std::string key;
    Json value;
};

// Appends `text` in quotes, escaped. Invalid UTF-8 becomes U+FFFD.
void append_json_string(std::string* out, std::string_view text);

// Double.toString() and Float.toString() of Java.
std::string java_text(double value);
std::string java_text(float value);

}  // namespace sandstore::search
