#include "search/index/flat_settings.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

constexpr size_t kSettingsMax = 10'000;
constexpr size_t kSettingNameBytesMax = 512;
constexpr ptrdiff_t kSettingDotsMax = 32;

Json setting_value(const std::string& name, const Json& value) {
    if (value.is_null()) return value;
    if (value.is_scalar()) return value.text();
    Json list = Json::array();
    for (const Json& item : value.items()) {
        if (!item.is_scalar()) fail(400, "settings_exception", "the list setting [", name, "] may hold only values");
        list.push(item.text());
    }
    return list;
}

void flatten_into(const Json& object, const std::string& path, std::string_view prefix, FlatSettings* out) {
    for (const auto& [key, value] : object.members()) {
        std::string name = path + key;
        if (name.size() > kSettingNameBytesMax || std::ranges::count(name, '.') > kSettingDotsMax) {
            illegal_argument("the name of setting [", name.substr(0, 64), "...] has more than ", kSettingNameBytesMax,
                             " bytes or more than ", kSettingDotsMax, " dots");
        }
        if (value.is_object()) {
            flatten_into(value, name + '.', prefix, out);
            continue;
        }
        if (!name.starts_with(prefix)) name.insert(0, prefix);
        if (!out->try_emplace(name, setting_value(name, value)).second) {
            fail(400, "settings_exception", "duplicate settings key [", name, "]");
        }
        if (out->size() > kSettingsMax) illegal_argument("too many settings (limit ", kSettingsMax, ")");
    }
}

}  // namespace

FlatSettings flatten_settings(const Json& settings, std::string_view prefix) {
    if (!settings.is_null() && !settings.is_object()) fail(400, "parse_exception", "key [settings] must be an object");
    FlatSettings flat;
    flatten_into(settings, "", prefix, &flat);
    return flat;
}

// Names with a common prefix are adjacent in the map, so only an object's last member can be the next one's parent.
Json render_settings(const FlatSettings& settings, bool flat) {
    Json out = Json::object();
    for (const auto& [name, value] : settings) {
        Json* parent = &out;
        size_t start = 0;
        for (size_t dot = name.find('.'); !flat && dot != std::string::npos; dot = name.find('.', dot + 1)) {
            // A name that has a value cannot also be an object, so the longer name keeps its dot.
            if (settings.contains(std::string_view(name).substr(0, dot))) continue;
            const std::string key = name.substr(start, dot - start);
            if (parent->members().empty() || parent->members().back().key != key) parent->add(key, Json::object());
            parent = &parent->members().back().value;
            start = dot + 1;
        }
        parent->add(name.substr(start), value);
    }
    return out;
}

void apply_settings(const FlatSettings& update, FlatSettings* settings) {
    for (const auto& entry : update) {
        if (!entry.second.is_null()) continue;
        if (entry.first.find('*') == std::string::npos) {
            settings->erase(entry.first);
        } else {
            std::erase_if(*settings, [&](const auto& old) { return matches_pattern(entry.first, old.first); });
        }
    }
    for (const auto& [name, value] : update) {
        if (!value.is_null()) settings->insert_or_assign(name, value);
    }
}

void encode_settings(const FlatSettings& settings, ByteWriter* out) {
    out->varint(settings.size());
    for (const auto& [name, value] : settings) {
        out->string(name);
        out->boolean(value.is_array());
        if (!value.is_array()) {
            out->string(value.text());
            continue;
        }
        out->varint(value.items().size());
        for (const Json& item : value.items()) out->string(item.text());
    }
}

FlatSettings decode_settings(ByteReader* in) {
    FlatSettings settings;
    for (size_t left = in->count(); left > 0; --left) {
        Json& value = settings[std::string(in->string())];
        if (!in->boolean()) {
            value = in->string();
            continue;
        }
        value = Json::array();
        for (size_t items = in->count(); items > 0; --items) value.push(in->string());
    }
    return settings;
}

const std::string& text_setting(std::string_view name, const Json& value) {
    if (!value.is_string()) illegal_argument("Failed to parse value [", value.dump(), "] for setting [", name, "]");
    return value.text();
}

int64_t integer_setting(std::string_view name, const Json& value, int64_t min, int64_t max) {
    const std::string& text = text_setting(name, value);
    const std::string failure = str_cat("Failed to parse value [", text, "] for setting [", name, "]");
    const std::optional<int64_t> number = parse_int64(text);
    if (!number) {
        Error error(400, "illegal_argument_exception", failure);
        error.caused_by(Error(400, "number_format_exception", str_cat("For input string: \"", text, "\"")));
        throw Error(std::move(error));
    }
    if (*number < min) illegal_argument(failure, " must be >= ", min);
    if (*number > max) illegal_argument(failure, " must be <= ", max);
    return *number;
}

bool boolean_setting(std::string_view name, const Json& value) {
    const std::string& text = text_setting(name, value);
    if (text != "true" && text != "false") {
        illegal_argument("Failed to parse value [", text, "] as only [true] or [false] are allowed.");
    }
    return text == "true";
}

std::vector<std::string> list_setting(const Json& value) {
    if (value.is_array()) return value.as_strings("setting");
    std::vector<std::string> items = split_list(value.text());
    for (std::string& item : items) {
        item.erase(0, item.find_first_not_of(' '));
        item.erase(item.find_last_not_of(' ') + 1);
    }
    std::erase(items, "");
    return items;
}

}  // namespace sandstore::search
