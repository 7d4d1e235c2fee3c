#include "search/base/json.h"

#include <algorithm>
#include <cmath>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kValueBytesShown = 100;

[[noreturn]] void fail_conversion(const Json& value, std::string_view name, std::string_view expected) {
    if (!value.is_scalar()) parsing_error("[", name, "] must be ", expected, " but was [", value.token_name(), "]");
    illegal_argument("failed to parse value [", std::string_view(value.text()).substr(0, kValueBytesShown), "] for [",
                     name, "]: expected ", expected);
}

}  // namespace

Json::Json() = default;
Json::Json(Kind kind, std::string text) : kind_(kind), text_(std::move(text)) {}
Json::Json(bool value) : Json(Kind::kBool, value ? "true" : "false") {}
Json::Json(double value) : Json(std::isfinite(value) ? Kind::kNumber : Kind::kString, java_text(value)) {}
Json::Json(float value) : Json(std::isfinite(value) ? Kind::kNumber : Kind::kString, java_text(value)) {}
Json::Json(std::string value) : Json(Kind::kString, std::move(value)) {}
Json::Json(std::string_view value) : Json(Kind::kString, std::string(value)) {}
Json::Json(const char* value) : Json(Kind::kString, value) {}
Json::Json(const Json& other) = default;
Json::Json(Json&& other) noexcept = default;
Json::~Json() = default;

// Both assignments allow `other` to be a part of this value.
Json& Json::operator=(const Json& other) {
    return *this = Json(other);
}

Json& Json::operator=(Json&& other) noexcept {
    Json taken(std::move(other));
    kind_ = taken.kind_;
    text_.swap(taken.text_);
    items_.swap(taken.items_);
    members_.swap(taken.members_);
    return *this;
}

Json Json::array() {
    return {Kind::kArray, ""};
}

Json Json::array(std::initializer_list<Json> items) {
    Json made = array();
    made.items_ = items;
    return made;
}

Json Json::object() {
    return {Kind::kObject, ""};
}

Json Json::object(std::initializer_list<Member> members) {
    Json made = object();
    made.members_ = members;
    return made;
}

Json Json::number(std::string text) {
    return {Kind::kNumber, std::move(text)};
}

Json Json::raw(std::string text) {
    return {Kind::kRaw, std::move(text)};
}

bool Json::is_integer() const {
    return is_number() && text_.find_first_of(".eE") == std::string::npos;
}

std::string_view Json::token_name() const {
    constexpr std::string_view kNames[] = {"VALUE_NULL",  "VALUE_BOOLEAN", "VALUE_NUMBER",         "VALUE_STRING",
                                           "START_ARRAY", "START_OBJECT",  "VALUE_EMBEDDED_OBJECT"};
    return kNames[static_cast<size_t>(kind_)];
}

bool Json::as_bool(std::string_view name) const {
    if (!is_scalar()) fail_conversion(*this, name, "a boolean");
    if (text_ != "true" && text_ != "false") {
        illegal_argument("Failed to parse value [", std::string_view(text_).substr(0, kValueBytesShown),
                         "] as only [true] or [false] are allowed.");
    }
    return text_ == "true";
}

int64_t Json::as_int64(std::string_view name) const {
    if (is_scalar()) {
        if (const auto exact = parse_int64(text_)) return *exact;
        const auto value = parse_double(text_);
        if (value && std::abs(*value) < 0x1p63) return static_cast<int64_t>(*value);
    }
    fail_conversion(*this, name, "a 64-bit integer");
}

int32_t Json::as_int32(std::string_view name) const {
    const int64_t value = as_int64(name);
    if (value < INT32_MIN || value > INT32_MAX) fail_conversion(*this, name, "a 32-bit integer");
    return static_cast<int32_t>(value);
}

double Json::as_double(std::string_view name) const {
    const auto value = is_scalar() ? parse_double(text_) : std::nullopt;
    if (!value) fail_conversion(*this, name, "a number");
    return *value;
}

const std::string& Json::as_string(std::string_view name) const {
    if (!is_scalar()) fail_conversion(*this, name, "a string");
    return text_;
}

const std::vector<Json>& Json::as_array(std::string_view name) const {
    if (!is_array()) parsing_error("[", name, "] must be an array but was [", token_name(), "]");
    return items_;
}

const std::vector<Json::Member>& Json::as_object(std::string_view name) const {
    if (!is_object()) parsing_error("[", name, "] must be an object but was [", token_name(), "]");
    return members_;
}

std::vector<std::string> Json::as_strings(std::string_view name) const {
    if (!is_array()) return {as_string(name)};
    std::vector<std::string> strings;
    strings.reserve(items_.size());
    for (const Json& item : items_) strings.push_back(item.as_string(name));
    return strings;
}

const Json* Json::find(std::string_view key) const {
    for (const Member& member : members_) {
        if (member.key == key) return &member.value;
    }
    return nullptr;
}

Json* Json::find(std::string_view key) {
    return const_cast<Json*>(std::as_const(*this).find(key));
}

const Json& Json::get(std::string_view key) const {
    static const Json kAbsent;
    const Json* found = find(key);
    return found == nullptr ? kAbsent : *found;
}

Json& Json::operator[](std::string_view key) {
    Json* found = find(key);
    return found != nullptr ? *found : add(std::string(key), Json());
}

bool Json::erase(std::string_view key) {
    return std::erase_if(members_, [key](const Member& member) { return member.key == key; }) > 0;
}

Json& Json::add(std::string key, Json value) {
    if (!is_object()) *this = object();
    members_.push_back({std::move(key), std::move(value)});
    return members_.back().value;
}

Json& Json::push(Json value) {
    if (!is_array()) *this = array();
    return items_.emplace_back(std::move(value));
}

bool Json::operator==(const Json& other) const {
    if (kind_ != other.kind_ || members_.size() != other.members_.size()) return false;
    if (is_number() && text_ != other.text_) {
        if (is_integer() && other.is_integer()) return false;
        const auto value = parse_double(text_);
        return value && value == parse_double(other.text_);
    }
    if (text_ != other.text_ || items_ != other.items_) return false;
    // Sorting keeps the comparison of wide objects from taking quadratic time.
    const auto sorted = [](const std::vector<Member>& members) {
        std::vector<const Member*> order;
        order.reserve(members.size());
        for (const Member& member : members) order.push_back(&member);
        std::sort(order.begin(), order.end(), [](const Member* a, const Member* b) { return a->key < b->key; });
        return order;
    };
    return std::ranges::equal(sorted(members_), sorted(other.members_), [](const Member* a, const Member* b) {
        return a->key == b->key && a->value == b->value;
    });
}

}  // namespace sandstore::search
