#include "services/s3/protocol/words.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <ctime>

#include "actors/objects/object_keys.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/objects/errors.h"
#include "services/policy/condition_values.h"
#include "services/s3/protocol/error_fields.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kUsualItems = 8;

std::optional<uint64_t> parse_time(std::string_view text, const char* layout) {
    const std::string ended(text);
    tm parts{};
    if (strptime(ended.c_str(), layout, &parts) != ended.c_str() + ended.size()) return std::nullopt;
    const time_t ahead = parts.tm_gmtoff;
    return static_cast<uint64_t>(std::max<time_t>(timegm(&parts) - ahead, 0)) * kSecondUs;
}

std::string decode_uri_part(std::string_view text, bool plus_is_space) {
    std::optional<std::string> decoded = percent_decode(text, plus_is_space);
    if (!decoded) fail({400, "InvalidURI"}, "A percent sign is not followed by two hexadecimal digits.");
    return std::move(*decoded);
}

}  // namespace

std::string url_encode(std::string_view text, bool keep_slashes) {
    return percent_encode(text, keep_slashes ? "-._~/" : "-._~");
}

std::string url_decode(std::string_view text) {
    return decode_uri_part(text, false);
}

std::string form_decode(std::string_view text) {
    return decode_uri_part(text, true);
}

std::string_view trimmed(std::string_view text, std::string_view of) {
    text.remove_prefix(std::min(text.find_first_not_of(of), text.size()));
    return text.substr(0, text.find_last_not_of(of) + 1);
}

std::string_view unquoted(std::string_view etag) {
    return trimmed(etag, "\" \t\r\n");
}

std::string_view take_until(std::string_view* rest, std::string_view separator) {
    const std::string_view taken = rest->substr(0, rest->find(separator));
    rest->remove_prefix(std::min(rest->size(), taken.size() + separator.size()));
    return taken;
}

std::vector<std::string_view> list_in(std::string_view text, std::string_view separator) {
    std::vector<std::string_view> items;
    if (!text.empty()) items.reserve(kUsualItems);
    while (!text.empty()) {
        if (const std::string_view item = trimmed(take_until(&text, separator)); !item.empty()) items.push_back(item);
    }
    return items;
}

bool is_among(std::string_view words, std::string_view word) {
    while (!words.empty()) {
        if (take_until(&words, " ") == word) return true;
    }
    return false;
}

std::optional<uint64_t> whole_number(std::string_view text, int base) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
    return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

uint64_t number_argument(std::string_view name, std::string_view text, uint64_t least, uint64_t most) {
    const std::optional<uint64_t> number = whole_number(trimmed(text));
    if (number && *number >= least && *number <= most) return *number;
    fail(kInvalidArgument, str_cat(name, " must be an integer between ", least, " and ", most),
         argument_fields(name, text));
}

// By hand: a listing has a thousand of them.
std::string xml_time(uint64_t wall_us) {
    const uint64_t seconds = wall_us / kSecondUs;
    const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(seconds / 86'400))};
    std::string text = "0000-00-00T00:00:00.000Z";
    const auto put = [&text](size_t end, uint64_t number) {
        for (; number != 0; number /= 10) text[--end] = static_cast<char>('0' + number % 10);
    };
    put(4, static_cast<uint64_t>(int(date.year())) % 10'000);
    put(7, unsigned(date.month()));
    put(10, unsigned(date.day()));
    put(13, seconds / 3600 % 24);
    put(16, seconds / 60 % 60);
    put(19, seconds % 60);
    put(23, wall_us / 1000 % 1000);
    return text;
}

std::string amz_time(uint64_t wall_us) {
    std::string text = xml_time(wall_us);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return text.substr(0, text.find('.')) + 'Z';
}

std::optional<uint64_t> parse_xml_time(std::string_view text) {
    const auto moment = text.find('-') == 4 ? parse_moment(text) : std::nullopt;
    return moment && moment->whole >= 0 ? std::optional<uint64_t>(moment->whole) : std::nullopt;
}

std::optional<uint64_t> parse_amz_time(std::string_view text) {
    return text.size() == 16 ? parse_time(text, "%Y%m%dT%H%M%SZ") : std::nullopt;
}

std::optional<uint64_t> parse_http_time(std::string_view text) {
    if (text.empty()) return std::nullopt;
    for (const char* layout : {"%a, %d %b %Y %T GMT", "%a, %d %b %Y %T %z", "%a, %d-%b-%y %T GMT", "%a %b %d %T %Y"}) {
        if (const auto time = parse_time(text, layout)) return time;
    }
    return std::nullopt;
}

std::string id_text(uint64_t id) {
    return id == kNullVersion ? "null" : to_hex(big_endian(id));
}

std::optional<uint64_t> parse_id(std::string_view text) {
    const uint64_t id = text == "null" ? kNullVersion : whole_number(text, 16).value_or(0);
    return id != 0 && id_text(id) == text ? std::optional(id) : std::nullopt;
}

uint64_t version_argument(std::string_view text) {
    const std::optional<uint64_t> version = parse_id(text);
    if (!version) fail(kInvalidArgument, "Invalid version id specified", argument_fields("versionId", text));
    return *version;
}

}  // namespace sandstore::s3
