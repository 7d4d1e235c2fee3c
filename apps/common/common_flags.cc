#include "apps/common/common_flags.h"

#include <gflags/gflags.h>
#include <unistd.h>

#include <array>

#include <algorithm>

#include "actors/status/status_timeouts.h"
#include "apps/terminal/units.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"

DEFINE_string(log_level, "info", "minimum level of messages to log");
DEFINE_string(log_format, "text", "log format: plain text, or one JSON object per line");
DEFINE_string(status_timeout, "2s",
              "how long a cluster status waits for each node before it reports that node as slow");

namespace sandstore {

namespace {

const FlagRule kLogLevelRule("log_level", one_of({"debug", "info", "warn", "warning", "error"}));
const FlagRule kLogFormatRule("log_format", one_of({"text", "json"}));
const FlagRule kStatusTimeoutRule("status_timeout",
                                  duration_between(100'000, uint64_t{kStatusNodeTimeoutMaxMs} * 1000));

}  // namespace

std::vector<std::string> split_list(const std::string& text) {
    std::vector<std::string> parts;
    for (size_t start = 0; start < text.size();) {
        const size_t comma = std::min(text.find(',', start), text.size());
        std::string part(trim_blanks(std::string_view(text).substr(start, comma - start)));
        if (part.starts_with("http://")) part.erase(0, 7);
        if (part.ends_with('/')) part.pop_back();
        if (!part.empty()) parts.push_back(std::move(part));
        start = comma + 1;
    }
    return parts;
}

uint32_t status_timeout_ms_from_flags() {
    return static_cast<uint32_t>(parse_duration_us(FLAGS_status_timeout).value() / 1000);
}

std::string advertised_address(const std::string& listen) {
    const size_t colon = listen.rfind(':');
    const std::string_view host = std::string_view(listen).substr(0, colon);
    if (!host.empty() && host != "0.0.0.0" && host != "[::]") return listen;
    std::array<char, 256> name = {};
    const bool has_name = gethostname(name.data(), name.size() - 1) == 0;
    return (has_name ? name.data() : "localhost") + listen.substr(colon);
}

}  // namespace sandstore
