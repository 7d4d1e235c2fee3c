// Reads a running node's settings again, and separates the changes that apply at once from those that need a restart.
// docs/reference/configuration.md describes it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "apps/common/node_options.h"
#include "runtime/flag_preview.h"
#include "runtime/flags.h"
#include "runtime/logging.h"

namespace sandstore {

class SettingsReload {
 public:
    // Parses the flags as at the start, with the given variables. It may throw std::runtime_error.
    using Parse = std::function<ParsedCommandLine(Environment)>;

    struct Outcome {
        std::string error;          // Not empty: nothing has changed.
        std::string changed;        // "log-level=debug,repair-rate=1GiB"
        std::string needs_restart;  // Only names, because values may be secret.
        std::vector<std::string> warnings;
    };

    // Takes the flags that were parsed last as the values in effect.
    SettingsReload(Environment environment, Parse parse);

    // Under sandstore.service this also takes the variables of `systemctl reload`, and leaves it the error.
    Outcome reload();

    // These give the values in effect.
    LogOptions log_options() const;
    void fill_reloadable(NodeOptions* options) const;

 private:
    Outcome reload_with(const Environment& environment);
    bool is_reloadable(const std::string& flag, const std::string& value) const;

    const Environment environment_;
    const Parse parse_;
    FlagValues values_;
    const bool limits_repair_;  // At the start. Otherwise search shards do not count their repair traffic.
};

}  // namespace sandstore
