// Settings as a map from dotted names to text, which is how OpenSearch stores and returns them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/bytes.h"
#include "search/base/json.h"

namespace sandstore::search {

// A value is a string or an array of strings. In an update, null resets a setting.
using FlatSettings = std::map<std::string, Json, std::less<>>;

// Flattens nested objects and turns scalars into strings. `prefix` is put before every name that lacks it. Null gives
// no settings. Throws 400.
FlatSettings flatten_settings(const Json& settings, std::string_view prefix = "");
// The reverse; with `flat`, an object with dotted names.
Json render_settings(const FlatSettings& settings, bool flat = false);

// Sets the values of `update`. A null value removes the settings that its name matches, in which `*` is special.
void apply_settings(const FlatSettings& update, FlatSettings* settings);

void encode_settings(const FlatSettings& settings, ByteWriter* out);
FlatSettings decode_settings(ByteReader* in);

// These read one value, and throw 400 if it is not of the type or not in the range.
const std::string& text_setting(std::string_view name, const Json& value);
int64_t integer_setting(std::string_view name, const Json& value, int64_t min, int64_t max = INT32_MAX);
bool boolean_setting(std::string_view name, const Json& value);
std::vector<std::string> list_setting(const Json& value);  // An array, or a comma-separated string.

}  // namespace sandstore::search
