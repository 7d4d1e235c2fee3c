// Sets flags from generic environment variables, and collects the warnings for those that cannot be used.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

class AliasSetter {
 public:
    // `environment` must outlive the setter.
    explicit AliasSetter(const Environment& environment) : environment_(environment) {}

    // Returns an empty string if the variable is not set.
    std::string value(std::string_view variable) const;
    // Adds a warning if the variable is set.
    void ignore(std::string_view variable, std::string_view why);
    // Sets the flag to `text` if the variable is set and the flag is replaceable. An invalid `text` adds a warning.
    void set(std::string_view variable, std::string_view flag, const std::string& text);
    std::vector<std::string> take_warnings() { return std::move(warnings_); }

    // Whether the command takes the flag, and its value is the default or comes from the configuration file.
    static bool is_replaceable(std::string_view flag);
    // Whether the command takes the flag, and something has set it.
    static bool is_set(std::string_view flag);
    // Whether the node discovers its cluster through etcd, or has done so before.
    bool uses_etcd() const;

 private:
    const Environment& environment_;
    std::vector<std::string> warnings_;
};

}  // namespace sandstore
