#include "apps/node/settings_reload.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>
#include <utility>

#include "actors/chunk/repair_budget.h"
#include "actors/log/scrub_rate.h"
#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/terminal/units.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kReloadableFlags[] = {"log_level",   "log_format",   "log_file_size",   "log_files",
                                                 "repair_rate", "code_after",   "state_memory",    "vacuum_rate",
                                                 "scrub_rate",  "repair_delay", "rebalance_after", "host_repair_delay"};

// A process's variables cannot change. So ExecReload= of sandstore.service writes those that a new start would get to
// the first file, separated by null bytes, and waits for the second.
constexpr std::string_view kReloadVariablesFile = "/reload.env";
constexpr std::string_view kReloadErrorFile = "/reload.error";

// Empty unless `systemctl reload` has run.
std::string directory_of_reload(const Environment& environment) {
    std::istringstream directories(plain_variable(environment, "RUNTIME_DIRECTORY"));
    for (std::string directory; std::getline(directories, directory, ':');) {
        if (exists(str_cat(directory, kReloadVariablesFile))) return directory;
    }
    return "";
}

// The parser skips a line that assigns nothing, so a typo would reset its setting to the default.
std::string problem_with_settings_file(const std::string& path) {
    std::string error;  // The parser reports it.
    std::istringstream file(read_settings_text(path, &error).value_or(""));
    int number = 0;
    for (std::string raw; std::getline(file, raw);) {
        ++number;
        const std::string_view line = trim_blanks(raw);
        if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
        if (line.find('=') == std::string::npos) return str_cat(path, ":", number, ": expected NAME=value");
    }
    return "";
}

}  // namespace

SettingsReload::SettingsReload(Environment environment, Parse parse)
    : environment_(std::move(environment)),
      parse_(std::move(parse)),
      values_(flag_values()),
      limits_repair_(parse_size(values_.at("repair_rate")) != 0) {}

SettingsReload::Outcome SettingsReload::reload() {
    const std::string directory = directory_of_reload(environment_);
    if (directory.empty()) return reload_with(environment_);
    const std::string path = str_cat(directory, kReloadVariablesFile);
    Environment environment;
    std::ifstream file(path);
    for (std::string name; std::getline(file, name, '=');) std::getline(file, environment[name], '\0');
    Outcome outcome;
    outcome.error = str_cat("cannot read ", path);
    if (file.eof() && !file.bad()) outcome = reload_with(environment);
    if (write_file_durably(str_cat(directory, kReloadErrorFile), outcome.error) != 0)
        outcome.warnings.push_back(str_cat("cannot write to ", directory, ", so `systemctl reload` will time out"));
    return outcome;
}

SettingsReload::Outcome SettingsReload::reload_with(const Environment& environment) {
    Outcome outcome;
    // A pipe would now be empty, or block the event loop.
    for (const std::string& path : {values_.at("config"), values_.at("settings_file")}) {
        std::error_code ignored;
        if (path != "-" && !std::filesystem::is_other(path, ignored)) continue;
        outcome.error = str_cat(path, " is not a regular file, and cannot be read again");
        return outcome;
    }
    outcome.error = problem_with_settings_file(values_.at("settings_file"));
    if (!outcome.error.empty()) return outcome;
    const FlagValues wanted = preview_flags([&] {
        try {
            ParsedCommandLine parsed = parse_(environment);
            outcome.error = std::move(parsed.error);
            outcome.warnings = std::move(parsed.warnings);
        } catch (const std::runtime_error& problem) {
            outcome.error = problem.what();
        }
    });
    if (!outcome.error.empty()) return outcome;
    for (const auto& [flag, value] : wanted) {
        if (values_.at(flag) == value) continue;
        std::string name = flag;
        std::ranges::replace(name, '_', '-');
        if (is_reloadable(flag, value)) {
            values_[flag] = value;
            str_append(&outcome.changed, outcome.changed.empty() ? "" : ",", name, "=", value);
        } else {
            str_append(&outcome.needs_restart, outcome.needs_restart.empty() ? "" : ",", name);
        }
    }
    return outcome;
}

bool SettingsReload::is_reloadable(const std::string& flag, const std::string& value) const {
    // Scrubbers are started and stopped only with the node.
    if (flag == "scrub_rate" && (parse_size(value) == 0 || parse_size(values_.at(flag)) == 0)) return false;
    return std::ranges::count(kReloadableFlags, flag) > 0 && (limits_repair_ || flag != "repair_rate");
}

LogOptions SettingsReload::log_options() const {
    LogOptions options;
    parse_log_level(values_.at("log_level"), &options.level);
    options.json = values_.at("log_format") == "json";
    options.directory = values_.at("log_dir");
    options.file_bytes_max = parse_size(values_.at("log_file_size")).value();
    options.files_max = static_cast<uint32_t>(std::stoul(values_.at("log_files")));
    options.node_id = flag_value("node_id");  // With the number of --pool.
    return options;
}

void SettingsReload::fill_reloadable(NodeOptions* options) const {
    options->repair_auto = values_.at("repair_rate") == "auto";
    options->repair_bytes_per_s = parse_size(values_.at("repair_rate")).value_or(kAutoRepairBytesPerSecondMin);
    options->vacuum_bytes_per_s = parse_size(values_.at("vacuum_rate")).value();
    options->scrub_auto = values_.at("scrub_rate") == "auto";
    options->scrub_bytes_per_s = parse_size(values_.at("scrub_rate")).value_or(kAutoScrubBytesPerSecondMin);
    options->rebalance_after_us = parse_duration_us(values_.at("rebalance_after")).value();
    options->repair_delay_us = parse_duration_us(values_.at("repair_delay")).value();
    options->host_repair_delay_us = parse_duration_us(values_.at("host_repair_delay")).value();
    options->code_after_us = parse_duration_us(values_.at("code_after")).value();
    options->state_memory_bytes = parse_size(values_.at("state_memory"));  // Absent for "auto".
}

}  // namespace sandstore
