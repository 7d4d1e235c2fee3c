#include "apps/common/command_suggestions.h"

#include <vector>

#include "apps/common/modules.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

std::string subcommands_named(std::string_view word, bool allows_typos) {
    std::vector<std::string_view> commands;
    std::vector<std::string_view> names;
    for (const CommandExample& example : all_command_examples()) {
        const size_t blank = example.command.find(' ');
        if (blank == std::string_view::npos || !why_command_is_absent(example.command).empty() ||
            !why_command_is_absent(example.command.substr(0, blank)).empty())
            continue;
        commands.push_back(example.command);
        names.push_back(example.command.substr(blank + 1));
    }
    const std::string_view meant = allows_typos ? nearest_match(word, names) : word;
    std::vector<std::string_view> found;
    for (size_t i = 0; i < names.size(); ++i) {
        if (names[i] == meant) found.push_back(commands[i]);
    }
    std::string text;
    for (size_t i = 0; i < found.size(); ++i)
        str_append(&text, i == 0 ? "" : i + 1 == found.size() ? " or " : ", ", "`", found[i], "`");
    return text;
}

}  // namespace sandstore
