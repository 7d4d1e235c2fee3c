#include "runtime/flags.h"

#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>
#include <set>
#include <stdexcept>

#include "runtime/flag_environment.h"
#include "runtime/flag_placeholder.h"
#include "runtime/flag_preview.h"
#include "runtime/one_line.h"
#include "runtime/path_arguments.h"
#include "runtime/service_links.h"
#include "runtime/text.h"
#include "runtime/text/edit_distance.h"
#include "runtime/version.h"

namespace sandstore {

namespace {

// The table of short environment names; a flag may have several.
struct ShortName {
    std::string_view variable;
    std::string_view flag;
};

constexpr ShortName kShortNames[] = {
    {"NODE_ID", "node_id"},
    {"LISTEN_ADDR", "listen"},
    {"HTTP_ADDR", "http_listen"},
    {"DATA_DIR", "data_dir"},
    {"ETCD_ENDPOINTS", "etcd_endpoints"},
    {"PEERS", "peers"},
    {"LOG_LEVEL", "log_level"},
    {"LOG_DIR", "log_dir"},
    {"SANDSTORE_ADDR", "servers"},
    // `health` runs inside a node's container and asks that node.
    {"SANDSTORE_HTTP_LISTEN", "http"},
    {"HTTP_ADDR", "http"},
};

constexpr std::string_view kPrefix = "SANDSTORE_";

std::string underscored(std::string_view name) {
    std::string result(name);
    std::replace(result.begin(), result.end(), '-', '_');
    return result;
}

std::string hyphened(std::string_view name) {
    std::string result(name);
    std::replace(result.begin(), result.end(), '_', '-');
    return result;
}

// Rules are registered by constants beside the flags.
std::map<std::string, ValueRule, std::less<>>& rules() {
    static std::map<std::string, ValueRule, std::less<>> all;
    return all;
}

bool belongs_to_gflags(const gflags::CommandLineFlagInfo& info) {
    const size_t slash = info.filename.rfind('/');
    const std::string file = slash == std::string::npos ? info.filename : info.filename.substr(slash + 1);
    return file.starts_with("gflags");
}

// What the user may set: name, type and default, from gflags.
struct FlagInfo {
    std::string name;     // With underscores, as the user knows it,
    std::string defined;  // and as gflags does: see FlagGroup.
    std::string type;
    std::string description;
    std::string default_value;
    bool is_boolean() const { return type == "bool"; }
};

FlagInfo flag_info(std::string_view name) {
    gflags::CommandLineFlagInfo info;
    const size_t equals = name.find('=');
    const std::string defined = underscored(equals == std::string_view::npos ? name : name.substr(equals + 1));
    name = name.substr(0, equals);
    if (!gflags::GetCommandLineFlagInfo(defined.c_str(), &info)) {
        throw std::logic_error(str_cat("a command takes the flag --", hyphened(name), ", which is not defined"));
    }
    return {underscored(name), defined, info.type, info.description, info.default_value};
}

// The flags of the command that was parsed last, by the names that the user knows.
struct ParsedFlags {
    std::map<std::string, FlagInfo, std::less<>> flags;
    FlagValues sources;
    FlagValues previewed;  // The values in a preview. Otherwise gflags has them.
};

thread_local ParsedFlags* flags_in_preview = nullptr;

ParsedFlags& parsed_flags() {
    static ParsedFlags of_process;
    return flags_in_preview != nullptr ? *flags_in_preview : of_process;
}

std::map<std::string, FlagInfo, std::less<>>& current_flags() {
    return parsed_flags().flags;
}

FlagValues& sources() {
    return parsed_flags().sources;
}

// False when the value does not fit the flag's type.
bool store_value(const FlagInfo& flag, const std::string& value) {
    const char* name = flag.defined.c_str();
    if (flags_in_preview == nullptr) return !gflags::SetCommandLineOption(name, value.c_str()).empty();
    // Only gflags converts numbers and booleans. Strings are never assigned, because the program holds views of them.
    std::string converted = value;
    if (flag.type != "string") {
        const std::string in_effect = gflags::GetCommandLineFlagInfoOrDie(name).current_value;
        if (gflags::SetCommandLineOption(name, value.c_str()).empty()) return false;
        gflags::GetCommandLineOption(name, &converted);
        gflags::SetCommandLineOption(name, in_effect.c_str());
    }
    flags_in_preview->previewed[flag.name] = converted;
    return true;
}

// False when the value is bad.
bool try_set(const FlagInfo& flag, const std::string& given) {
    const std::string value = is_cluster_path_flag(flag.name) ? without_cluster_mark(given) : given;
    const auto rule = rules().find(flag.defined);
    if (rule != rules().end() && !rule->second.accepts(value)) return false;
    return store_value(flag, value);
}

// An env file with CRLF line ends leaves a CR on every value. Earlier releases kept it, so it stays on a path that they
// created. Keys keep it too, because their reader needs the original bytes.
std::string without_carriage_return(const std::string& flag, const std::string& value) {
    if (!value.ends_with('\r') || ::access(value.c_str(), F_OK) == 0) return value;
    const bool is_key = flag.ends_with("secret_key") || flag == "encryption_key";
    return is_key && value.size() > 1 ? value : value.substr(0, value.size() - 1);
}

std::vector<std::string> environment_names(const std::string& flag) {
    std::string name(kPrefix);
    for (const char c : flag) name.push_back(static_cast<char>(std::toupper(static_cast<unsigned char>(c))));
    std::vector<std::string> names = {name};
    for (const ShortName& entry : kShortNames) {
        if (entry.flag == flag) names.emplace_back(entry.variable);
    }
    return names;
}

bool reads_environment(const CommandSpec& spec, std::string_view flag) {
    return std::ranges::find(spec.command_line_only, flag) == spec.command_line_only.end();
}

std::string expected_value(const FlagInfo& flag) {
    const auto rule = rules().find(flag.defined);
    if (rule != rules().end()) return rule->second.expected;
    if (flag.is_boolean()) return "true|false";
    if (flag.type == "string") return "text";
    if (flag.type == "double") return "number";
    return flag.type.starts_with("u") ? "whole number from 0" : "whole number";
}

std::string joined(const std::vector<std::string>& parts, std::string_view separator) {
    std::string text;
    for (const std::string& part : parts) str_append(&text, text.empty() ? "" : separator, part);
    return text;
}

constexpr size_t kLongestComparedName = 64;

std::string_view nearest(std::string_view word, const std::vector<std::string>& choices) {
    const std::vector<std::string_view> views(choices.begin(), choices.end());
    const std::string_view found = nearest_match(word, views);
    return found.empty() ? found : *std::find(choices.begin(), choices.end(), found);
}

// Reads one command line; the first thing wrong ends it.
class Parser {
 public:
    Parser(const CommandSpec& spec, const Environment& environment) : spec_(spec), environment_(environment) {
        flags_.clear();
        for (const FlagGroup& group : spec.groups) {
            for (const std::string_view name : group.names) {
                FlagInfo info = flag_info(name);
                store_value(info, info.default_value);
                sources()[info.name] = "default";
                flags_.emplace(info.name, std::move(info));
            }
        }
    }

    ParsedCommandLine run(std::span<const std::string> arguments) {
        read_arguments(arguments);
        if (!done()) apply_environment();
        if (!done()) check_path_flag("config");
        if (!done()) apply_config_file();
        for (const auto& [name, flag] : flags_) check_path_flag(name);
        if (!done()) fill_defaults();
        if (!done()) apply_protection();
        if (!done()) check_complete();
        if (!done()) check_path_arguments();
        warn_about_unknown_variables();
        return std::move(result_);
    }

 private:
    bool done() const { return result_.exit_code.has_value(); }

    void fail(std::string_view what) {
        if (done()) return;
        result_.exit_code = 2;
        result_.error = str_cat(prefix(), one_line(what));
    }

    std::string prefix() const { return str_cat(spec_.program, spec_.name.empty() ? "" : " ", spec_.name, ": "); }

    void read_arguments(std::span<const std::string> arguments) {
        bool flags_ended = false;
        for (size_t i = 0; i < arguments.size() && !done(); ++i) {
            const std::string_view argument = arguments[i];
            const bool negative_number =
                argument.size() > 1 && argument[0] == '-' && argument[1] >= '0' && argument[1] <= '9';
            if (flags_ended || argument.size() < 2 || argument[0] != '-' || negative_number) {
                add_positional(arguments[i]);
            } else if (argument == "--") {
                flags_ended = true;
            } else if (argument.starts_with("--")) {
                read_long(arguments, &i);
            } else {
                read_letters(arguments, &i);
            }
        }
    }

    void add_positional(const std::string& argument) {
        // `rm -rf "$UNSET"` means nothing, least of all the root.
        if (argument.empty())
            return fail(
                str_cat(spec_.positionals_name.empty() ? "an argument" : spec_.positionals_name, " must not be empty"));
        if (result_.positionals.size() < spec_.positionals_max) {
            result_.positionals.push_back(argument);
        } else if (spec_.positionals_max == 0) {
            fail(str_cat("unexpected argument \"", argument, "\""));
        } else {
            fail(str_cat("unexpected argument \"", argument, "\" after ", spec_.positionals_name));
        }
    }

    void read_long(std::span<const std::string> arguments, size_t* i) {
        const std::string_view text = std::string_view(arguments[*i]).substr(2);
        const size_t equals = text.find('=');
        const std::string name = underscored(text.substr(0, equals));
        std::optional<std::string> value;
        if (equals != std::string_view::npos) value = std::string(text.substr(equals + 1));
        if (name == "help" || name == "help_all" || name == "version") return answer(name, value.has_value());
        if (const auto flag = flags_.find(name); flag != flags_.end()) {
            if (value || flag->second.is_boolean()) return set(flag->second, value.value_or("true"));
            return set_from_next(flag->second, arguments, i);
        }
        if (const FlagInfo* flag = negated(name)) {
            if (value)
                return fail(
                    str_cat("--", hyphened(name), " takes no value: use --", hyphened(flag->name), "=", *value));
            return set(*flag, "false");
        }
        unknown(text.substr(0, equals));
    }

    // --no-x and --nox.
    const FlagInfo* negated(const std::string& name) const {
        if (!name.starts_with("no")) return nullptr;
        for (const size_t skip : {3, 2}) {
            if (name.size() <= skip || (skip == 3 && name[2] != '_')) continue;
            const auto flag = flags_.find(name.substr(skip));
            if (flag != flags_.end() && flag->second.is_boolean()) return &flag->second;
        }
        return nullptr;
    }

    void read_letters(std::span<const std::string> arguments, size_t* i) {
        const std::string_view text = std::string_view(arguments[*i]).substr(1);
        for (size_t at = 0; at < text.size() && !done(); ++at) {
            const auto letter = std::find_if(spec_.letters.begin(), spec_.letters.end(),
                                             [&](const auto& entry) { return entry.first == text[at]; });
            if (letter == spec_.letters.end()) {
                if (text == "h") return answer("help", false);
                return text.size() > 1 && at == 0 ? unknown(text)
                                                  : fail(str_cat("unknown flag -", text[at], see_help()));
            }
            const FlagInfo& flag = flags_.at(underscored(letter->second));
            if (flag.is_boolean()) {
                set(flag, "true");
            } else if (at + 1 < text.size()) {
                return set(flag, std::string(text.substr(at + 1)));
            } else {
                return set_from_next(flag, arguments, i);
            }
        }
    }

    void set_from_next(const FlagInfo& flag, std::span<const std::string> arguments, size_t* i) {
        if (*i + 1 >= arguments.size() || arguments[*i + 1].starts_with("--")) {
            return fail(str_cat("--", hyphened(flag.name), " needs a value: ", expected_value(flag)));
        }
        set(flag, arguments[++*i]);
    }

    void answer(const std::string& name, bool has_value) {
        if (has_value) return fail(str_cat("--", hyphened(name), " takes no value"));
        result_.exit_code = 0;
        const auto help = name == "help" && flag_hooks().short_help != nullptr ? flag_hooks().short_help : help_text;
        result_.output = name == "version" ? str_cat(spec_.program, " ", version_text(), "\n") : help(spec_);
    }

    std::string see_help() const {
        return str_cat(" (", spec_.program, spec_.name.empty() ? "" : " ", spec_.name, " --help-all lists them)");
    }

    void unknown(std::string_view name) {
        for (const AbsentFlag& flag : spec_.absent) {
            if (flag.name == underscored(name)) return fail(str_cat("--", hyphened(name), " ", flag.why));
        }
        std::vector<std::string> names = {"help", "version"};
        for (const auto& [defined, info] : flags_) names.push_back(hyphened(defined));
        const std::string_view match = nearest(hyphened(name), names);
        fail(str_cat("unknown flag --", name, match.empty() ? "" : ": did you mean --", match, match.empty() ? "" : "?",
                     see_help()));
    }

    void set(const FlagInfo& flag, const std::string& value) {
        if (value.find('\0') != std::string::npos || !try_set(flag, value)) {
            return fail(
                str_cat("bad value \"", value, "\" for --", hyphened(flag.name), ": expected ", expected_value(flag)));
        }
        sources()[flag.name] = "command line";
    }

    void apply_environment() {
        for (const auto& [name, flag] : flags_) {
            if (sources()[name] != "default" || !reads_environment(spec_, name)) continue;
            for (const std::string& variable : environment_names(name)) {
                const auto found = environment_.find(variable);
                if (found == environment_.end()) continue;
                const std::string value = without_carriage_return(name, found->second);
                if (value.empty()) continue;
                const std::string plain = plain_variable(environment_, variable);
                if (!try_set(flag, value) && (plain.empty() || !try_set(flag, plain))) {
                    return fail(str_cat("bad value \"", found->second, "\" in the environment variable ", variable,
                                        " for --", hyphened(name), ": expected ", expected_value(flag)));
                }
                sources()[name] = str_cat("environment ", variable);
                break;
            }
        }
    }

    void apply_config_file() {
        const std::string path = spec_.read_config != nullptr ? flag_value("config") : "";
        if (path.empty()) return;
        std::vector<FileSetting> settings;
        if (const std::string problem = spec_.read_config(path, &settings); !problem.empty()) return fail(problem);
        std::map<std::string, int> lines;
        for (const FileSetting& setting : settings) {
            const std::string place = str_cat(path, ":", setting.line);
            const auto [first, is_new] = lines.emplace(underscored(setting.key), setting.line);
            const std::string problem = is_new ? apply_setting(setting, str_cat("file ", place))
                                               : str_cat(setting.key, " is already set on line ", first->second);
            if (!problem.empty()) return fail(str_cat(place, ": ", problem));
        }
    }

    // Returns the problem with the setting, or an empty string. A value that is overridden must be valid too.
    std::string apply_setting(const FileSetting& setting, const std::string& source) {
        const std::string name = underscored(setting.key);
        if (name == "config") return "a configuration file cannot name another one";
        // A key that the node would refuse, such as force, must not take effect in another command.
        if (std::ranges::count(spec_.not_in_config, name) > 0) return str_cat(setting.key, " is not a flag of a node");
        const auto found = flags_.find(name == "http_listen" && flags_.contains("http") ? "http" : name);
        if (found == flags_.end()) return problem_with_other_key(setting.key);
        const FlagInfo& flag = found->second;
        if (setting.is_unwanted_list) return str_cat(setting.key, " takes one value, not a list");
        const std::optional<bool> is_on = flag.is_boolean() ? parse_switch(setting.value) : std::nullopt;
        const std::string value = is_on ? (*is_on ? "true" : "false") : setting.value;
        const std::string earlier = flag_value(flag.name);
        if (value.find('\0') != std::string::npos || !try_set(flag, value)) {
            return str_cat("bad value \"", value, "\" for ", setting.key, ": expected ", expected_value(flag));
        }
        if (sources()[flag.name] == "default") {
            sources()[flag.name] = source;
        } else {
            store_value(flag, earlier);
        }
        return "";
    }

    // Unlike its variable, the key of an absent flag is an error, because it may ask for protection.
    std::string problem_with_other_key(const std::string& key) const {
        const std::string name = underscored(key);
        for (const AbsentFlag& flag : spec_.absent) {
            if (flag.name == name) return str_cat(key, " ", flag.why);
        }
        std::vector<std::string> names;
        for (const auto& [defined, info] : flags_) names.push_back(hyphened(defined));
        if (spec_.name != "node") {
            std::vector<gflags::CommandLineFlagInfo> all;
            gflags::GetAllFlags(&all);
            for (const gflags::CommandLineFlagInfo& info : all) {
                if (belongs_to_gflags(info)) continue;
                if (info.name == name) return "";
                names.push_back(hyphened(info.name));
            }
        }
        const std::string_view match = nearest(hyphened(key), names);
        return str_cat("unknown key \"", key, "\"", match.empty() ? "" : ": did you mean ", match,
                       match.empty() ? "" : "?", " (the keys are the flags of `sandstore node`)");
    }

    void fill_defaults() {
        if (flag_hooks().fill_defaults == nullptr) return;
        const std::string problem = flag_hooks().fill_defaults(spec_, environment_, &result_);
        if (!problem.empty()) fail(problem);
    }

    void apply_protection() {
        std::vector<std::string> warnings;
        const std::string problem = apply_protection_variables(spec_, environment_, &warnings);
        for (const std::string& warning : warnings) result_.warnings.push_back(str_cat(prefix(), "warning: ", warning));
        if (!problem.empty()) fail(problem);
    }

    void check_complete() {
        for (const std::string_view name : spec_.required) {
            const FlagInfo& flag = flags_.at(underscored(name));
            if (!flag_value(flag.name).empty()) continue;
            const std::vector<std::string> names = environment_names(flag.name);
            return fail(str_cat("missing --", hyphened(name), ": give it on the command line, or as ",
                                joined(names, " or "), " in the environment"));
        }
        if (result_.positionals.size() < spec_.positionals_min) {
            fail(str_cat("missing ", spec_.positionals_name, " (usage: ", spec_.usage, ")"));
        }
    }

    void check_path_flag(const std::string& name) {
        const std::string problem = problem_with_path_flag(name, flag_value(name));
        if (!problem.empty()) fail(str_cat(flag_with_source(name), ": ", problem));
    }

    void check_path_arguments() {
        remove_cluster_marks(spec_.name, result_.positionals);
        const std::string problem = problem_with_path_arguments(spec_.name, result_.positionals);
        if (!problem.empty()) fail(problem);
    }

    // A variable that some command of the program reads is fine, whichever command runs.
    void warn_about_unknown_variables() {
        if (done() && result_.exit_code == 0) return;
        std::vector<gflags::CommandLineFlagInfo> all;
        gflags::GetAllFlags(&all);
        std::vector<std::string> known;
        for (const auto& [name, flag] : flags_) {
            for (std::string& variable : environment_names(name)) known.push_back(std::move(variable));
        }
        for (const gflags::CommandLineFlagInfo& info : all) {
            if (belongs_to_gflags(info)) continue;
            for (std::string& name : environment_names(info.name)) known.push_back(std::move(name));
        }
        warn_about_absent_flags(&known);
        for (const auto& [name, value] : environment_) {
            if (!name.starts_with(kPrefix) || std::find(known.begin(), known.end(), name) != known.end()) continue;
            if (is_protection_switch(name)) continue;
            const std::string_view match = nearest(name, known);
            result_.warnings.push_back(str_cat(prefix(), "warning: ignoring the unknown environment variable ",
                                               one_line(name), match.empty() ? "" : ": did you mean ", match,
                                               match.empty() ? "" : "?"));
        }
    }

    // The environment of a cluster may serve several builds, so this is no mistake; it has no effect all the same.
    void warn_about_absent_flags(std::vector<std::string>* known) {
        for (const AbsentFlag& flag : spec_.absent) {
            for (const std::string& variable : environment_names(std::string(flag.name))) {
                known->push_back(variable);
                const auto found = environment_.find(variable);
                if (found == environment_.end() || found->second.empty() || done()) continue;
                result_.warnings.push_back(str_cat(prefix(), "warning: ignoring the environment variable ", variable,
                                                   ": --", hyphened(flag.name), " ", flag.why));
            }
        }
    }

    const CommandSpec& spec_;
    const Environment& environment_;
    std::map<std::string, FlagInfo, std::less<>>& flags_ = current_flags();
    ParsedCommandLine result_;
};

// scripts/reference_tool/help_text.py and tests/compat/surface.py parse this layout.
void append_flag_help(std::string* text, const CommandSpec& spec, const FlagInfo& flag) {
    const std::string expected = expected_value(flag);
    const std::string placeholder = flag_placeholder(hyphened(flag.name), expected);
    str_append(text, "  --", flag.is_boolean() ? "[no-]" : "", hyphened(flag.name));
    if (!flag.is_boolean()) str_append(text, " ", placeholder);
    for (const auto& [letter, name] : spec.letters) {
        if (underscored(name) == flag.name) str_append(text, ", -", letter);
    }
    str_append(text, "\n      ", flag.description);
    if (expected != "text" && expected != placeholder) str_append(text, "\n      Accepts: ", expected);
    if (reads_environment(spec, flag.name)) {
        str_append(text, "\n      Environment: ", joined(environment_names(flag.name), ", "), ".");
    } else {
        str_append(text, "\n      Not read from the environment.");
    }
    const bool required = std::find_if(spec.required.begin(), spec.required.end(), [&](std::string_view name) {
                              return underscored(name) == flag.name;
                          }) != spec.required.end();
    if (flag.default_value.empty()) {
        str_append(text, required ? " Required.\n" : "\n");
    } else {
        str_append(text, " Default: ", flag.default_value, "\n");
    }
}

}  // namespace

FlagRule::FlagRule(std::string_view flag, ValueRule rule) {
    rules()[underscored(flag)] = std::move(rule);
}

std::string_view nearest_match(std::string_view word, std::span<const std::string_view> choices) {
    std::string_view best;
    size_t best_distance = std::clamp<size_t>(word.size() / 3, 1, 3) + 1;
    if (word.size() > kLongestComparedName) return best;
    for (const std::string_view choice : choices) {
        const size_t distance = choice.size() > kLongestComparedName ? best_distance : edit_distance(word, choice);
        if (distance >= best_distance) continue;
        best = choice;
        best_distance = distance;
    }
    // An abbreviation: --etcd for --etcd-endpoints.
    for (const std::string_view choice : choices) {
        if (best.empty() && word.size() >= 3 && choice.starts_with(word)) best = choice;
    }
    return best;
}

Environment process_environment() {
    Environment all;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const size_t equals = text.find('=');
        if (equals == std::string_view::npos || is_service_link(text.substr(0, equals), text.substr(equals + 1)))
            continue;
        all.emplace(text.substr(0, equals), text.substr(equals + 1));
    }
    return all;
}

ParsedCommandLine parse_flags(std::span<const std::string> arguments, const Environment& environment,
                              const CommandSpec& spec) {
    return Parser(spec, environment).run(arguments);
}

ParsedCommandLine parse_flags(int argc, char** argv, const CommandSpec& spec) {
    const std::vector<std::string> arguments(argv + std::min(argc, 1), argv + argc);
    ParsedCommandLine parsed = parse_flags(arguments, process_environment(), spec);
    for (const std::string& warning : parsed.warnings) std::fprintf(stderr, "%s\n", warning.c_str());
    return parsed;
}

int finish(const ParsedCommandLine& parsed) {
    if (!parsed.output.empty()) std::fputs(parsed.output.c_str(), stdout);
    if (!parsed.error.empty()) std::fprintf(stderr, "%s\n", parsed.error.c_str());
    return parsed.exit_code.value_or(0);
}

int usage_error(const CommandSpec& spec, std::string_view what) {
    const std::string line = str_cat(spec.program, spec.name.empty() ? "" : " ", spec.name, ": ", one_line(what), "\n");
    std::fputs(line.c_str(), stderr);
    return 2;
}

std::string help_text(const CommandSpec& spec) {
    std::string text = str_cat(spec.summary, "\n\nUsage: ", spec.usage, "\n");
    for (const FlagGroup& group : spec.groups) {
        if (group.names.empty()) continue;  // Of modules that this build lacks.
        str_append(&text, "\n", group.title, "\n");
        for (const std::string_view name : group.names) append_flag_help(&text, spec, flag_info(name));
    }
    str_append(&text,
               "\nHelp\n  --help, -h\n      Shows an example and the common flags. --help-all shows this text.\n  "
               "--version\n      Shows the version.\n");
    if (!spec.notes.empty()) str_append(&text, "\n", spec.notes, "\n");
    return text;
}

FlagHooks& flag_hooks() {
    static FlagHooks hooks;
    return hooks;
}

std::string flag_expectation(std::string_view flag) {
    return expected_value(current_flags().at(underscored(flag)));
}

bool command_takes_flag(std::string_view flag) {
    return current_flags().contains(flag);
}

std::string flag_value(std::string_view flag) {
    std::string value;
    const auto found = current_flags().find(flag);
    if (found == current_flags().end()) return value;
    if (flags_in_preview != nullptr) return flags_in_preview->previewed[found->first];
    gflags::GetCommandLineOption(found->second.defined.c_str(), &value);
    return value;
}

FlagValues flag_values() {
    FlagValues values;
    for (const auto& [name, flag] : current_flags()) values[name] = flag_value(name);
    return values;
}

FlagValues preview_flags(const std::function<void()>& parse) {
    ParsedFlags preview;
    const auto end_preview = [](ParsedFlags*) { flags_in_preview = nullptr; };
    const std::unique_ptr<ParsedFlags, decltype(end_preview)> in_preview(flags_in_preview = &preview, end_preview);
    parse();
    return flag_values();
}

std::string set_flag(std::string_view flag, const std::string& value, const std::string& source) {
    const auto found = current_flags().find(flag);
    if (found == current_flags().end()) return str_cat("unknown flag --", hyphened(flag));
    if (std::string problem = problem_with_path_flag(flag, value); !problem.empty()) return problem;
    if (!try_set(found->second, value)) {
        return str_cat("bad value \"", value, "\" for --", hyphened(flag), ": expected ",
                       expected_value(found->second));
    }
    sources()[found->first] = source;
    return "";
}

std::string flag_source(std::string_view flag) {
    const auto found = sources().find(underscored(flag));
    return found == sources().end() ? "default" : found->second;
}

std::string flag_with_source(std::string_view flag) {
    const std::string source = flag_source(flag);
    const std::string name = str_cat("--", hyphened(flag));
    return source == "default" || source == "command line" ? name : str_cat(name, " (", source, ")");
}

}  // namespace sandstore
