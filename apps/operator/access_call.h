// One call of the API for identities (services/access/access_api.h), over frames and waited for.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

namespace sandstore {

// The API's own refusal of a call.
struct AccessRefused : std::runtime_error {
    static constexpr uint32_t kConflict = 409;

    AccessRefused(uint32_t http_status, const std::string& why) : std::runtime_error(why), code(http_status) {}
    uint32_t code;
};

// Looks for a node that can answer, for so long; a change is sent once. Throws std::runtime_error with the sentence of
// whoever refused it.
Json::Value access_call(const std::vector<std::string>& servers, uint64_t timeout_us, const std::string& method,
                        const std::string& path, const Json::Value& body = {}, bool checks_provider = false);

}  // namespace sandstore
