// What stands in the head of every HTTP answer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace sandstore {

std::string http_date(uint64_t wall_us);  // "Sat, 21 Nov 2026 13:34:16 GMT"
std::string_view http_reason(int code);   // "Not Found"

}  // namespace sandstore
