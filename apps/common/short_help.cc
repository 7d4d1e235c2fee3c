#include "apps/common/short_help.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <sstream>

#include "runtime/flag_environment.h"
#include "runtime/flag_placeholder.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kHelpColumns = 100;
constexpr size_t kFlagColumns = 30;
constexpr size_t kCommonFlagsMax = 10;

// Nearly every command has these.
constexpr std::string_view kConnectionFlags =
    "servers timeout read-any-node tls tls-ca tls-cert tls-key access-key secret-key secret-key-file cluster-key-file "
    "profile settings-file region no-sign-request ca-bundle retry-for";

struct CommandGroup {
    std::string_view title;
    std::string_view names;
};

constexpr std::string_view kFirstCommands = "demo init join login status";
constexpr CommandGroup kCommandGroups[] = {
    {"Files and objects", "cp sync mv ls rm mount umount fs s3 quota migrate"},
    {"Tables and search", "kv lock search index"},
    {"Run a cluster", "node server cluster token leave backup"},
    {"Check it", "health top requests repair doctor smoke fsck scrub salvage bench"},
    {"Users and security", "user group key policy provider limit cert audit"},
    {"Your connection", "env whoami logout"},
};

std::vector<std::string> help_words(std::string_view text) {
    std::vector<std::string> words;
    std::istringstream stream{std::string(text)};
    for (std::string word; stream >> word;) words.push_back(word);
    return words;
}

bool is_help_word(std::string_view list, std::string_view word) {
    return std::ranges::count(help_words(list), word) > 0;
}

// Returns `lead`, and `text` wrapped into a column that starts at `indent`.
std::string help_paragraph(std::string lead, size_t indent, std::string_view text) {
    std::string lines;
    std::string line = std::move(lead);
    if (!line.empty() && line.size() + 2 > indent) lines = std::exchange(line, "") + "\n";
    for (const std::string& word : help_words(text)) {
        if (line.size() > indent && line.size() + 1 + word.size() > kHelpColumns)
            lines += std::exchange(line, "") + "\n";
        line.resize(line.size() > indent ? line.size() + 1 : indent, ' ');
        line += word;
    }
    return lines + line + "\n";
}

std::string dashed_flag(std::string_view entry) {
    std::string name(entry.substr(0, entry.find('=')));
    std::ranges::replace(name, '_', '-');
    return name;
}

// `entry` is as in FlagGroup.
std::string flag_summary(const CommandSpec& spec, std::string_view entry) {
    const std::string name = dashed_flag(entry);
    const gflags::CommandLineFlagInfo flag =
        gflags::GetCommandLineFlagInfoOrDie(std::string(entry.substr(entry.find('=') + 1)).c_str());
    std::string lead = str_cat("  --", flag.default_value == "true" ? "[no-]" : "", name);
    if (flag.type != "bool") str_append(&lead, "=", flag_placeholder(name, flag_expectation(name)));
    for (const auto& [letter, target] : spec.letters) {
        if (dashed_flag(target) == name) str_append(&lead, ", -", letter);
    }
    const bool has_default = !flag.default_value.empty() && flag.default_value != "false";
    return help_paragraph(
        lead, kFlagColumns,
        str_cat(flag.description, has_default ? str_cat(" (default: ", flag.default_value, ")") : ""));
}

// Notes are written for wider lines. A line that does not end a sentence continues in the next.
std::string rewrapped_notes(std::string_view notes) {
    std::string text;
    std::string paragraph;
    const auto end_paragraph = [&] {
        if (!paragraph.empty()) text += help_paragraph("", 0, std::exchange(paragraph, ""));
    };
    std::istringstream stream{std::string(notes)};
    for (std::string line; std::getline(stream, line);) {
        if (line.empty() || line.starts_with(' ')) {
            end_paragraph();
            text += line + "\n";
        } else {
            paragraph += " " + line;
            if (line.ends_with('.')) end_paragraph();
        }
    }
    end_paragraph();
    return text;
}

std::string command_help(const CommandSpec& spec) {
    const CommandExample* example = find_example(spec.name.empty() ? spec.program : spec.name);
    std::string text = str_cat(help_paragraph("", 0, spec.summary), "\nUsage: ", spec.usage, "\n");
    if (example != nullptr) {
        str_append(&text, "Example: sandstore ", example->command, example->arguments.empty() ? "" : " ",
                   example->arguments, "\n");
    }
    const std::string_view common = example == nullptr ? "" : example->common_flags;
    size_t shown = 0;
    size_t all = 0;
    for (const FlagGroup& group : spec.groups) {
        all += group.names.size();
        for (const std::string_view entry : group.names) {
            const std::string name = dashed_flag(entry);
            const bool is_common = common.empty() ? shown < kCommonFlagsMax && !is_help_word(kConnectionFlags, name)
                                                  : is_help_word(common, name);
            if (is_common) str_append(&text, shown++ == 0 ? "\n" : "", flag_summary(spec, entry));
        }
    }
    if (!spec.notes.empty()) str_append(&text, "\n", rewrapped_notes(spec.notes));
    if (shown == all) return text;
    const bool connects = command_takes_flag("servers") && command_takes_flag("settings_file");
    return str_cat(text, "\n", connects ? "--servers or --profile selects the cluster. " : "", "--help-all lists all ",
                   all, " flags and their variables.\n");
}

std::string command_line_of(const Command& command) {
    return str_cat(str_format("  %-8s  ", std::string(command.name).c_str()), command.summary, "\n");
}

std::string grouped_commands(std::vector<Command> left) {
    const auto take = [&left](std::string_view names) {
        std::vector<Command> taken;
        for (const std::string& name : help_words(names)) {
            const auto found = std::ranges::find(left, name, &Command::name);
            if (found == left.end()) continue;  // This build lacks it.
            taken.push_back(*found);
            left.erase(found);
        }
        return taken;
    };
    const auto row = [](std::string_view title, const std::vector<Command>& commands) {
        constexpr size_t kTitleColumns = 22;
        std::string names;
        for (const Command& command : commands) str_append(&names, names.empty() ? "" : ", ", command.name);
        return names.empty() ? "" : help_paragraph(std::string(title), kTitleColumns, names);
    };
    std::string text = "Get started\n";
    for (const Command& command : take(kFirstCommands)) text += command_line_of(command);
    text += "\n";
    for (const CommandGroup& group : kCommandGroups) text += row(group.title, take(group.names));
    return text + row("Other", left);
}

}  // namespace

void enable_short_help() {
    flag_hooks().short_help = command_help;
}

std::string program_help(std::span<const Command> commands, bool lists_all) {
    std::string text =
        "Sandstore is a distributed store that serves files, S3, key-value tables, the etcd API and search.\n\n"
        "Usage: sandstore COMMAND [flags]\n\n";
    if (!lists_all) {
        return str_cat(text, grouped_commands({commands.begin(), commands.end()}),
                       "\n`sandstore COMMAND --help` shows an example and the common flags.\n"
                       "`sandstore --help-all` describes every command.\n");
    }
    for (const Command& command : commands) text += command_line_of(command);
    return text +
           "\n`sandstore COMMAND --help-all` lists a command's flags. Flags can also be set in the environment:\n"
           "--data-dir as SANDSTORE_DATA_DIR. The command line takes precedence over the environment.\n"
           "A node also reads flags from the YAML file that --config names.\n";
}

}  // namespace sandstore
