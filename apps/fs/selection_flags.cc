#include "apps/fs/selection_flags.h"

#include <algorithm>

#include "runtime/flag_environment.h"

DEFINE_bool(quiet, false, "print only errors");
DEFINE_string(exclude, "", "skip paths that match these patterns, comma separated: '*.tmp,logs/*'");
DEFINE_string(include, "", "do not skip paths that match these patterns, comma separated");

namespace sandstore {

void add_selection_flags(CommandSpec* spec) {
    FlagGroup added{"Selection", {}};
    for (const std::string_view flag : {"recursive", "dry_run=sync_dry_run", "exclude", "include"}) {
        const auto has_it = [flag](const FlagGroup& group) { return std::ranges::count(group.names, flag) != 0; };
        if (std::ranges::any_of(spec->groups, has_it)) continue;
        added.names.push_back(flag);
        spec->command_line_only.push_back(flag.substr(0, flag.find('=')));
    }
    spec->groups.insert(spec->groups.begin(), std::move(added));
    spec->letters.insert(spec->letters.begin(), {'r', "recursive"});
}

std::string problem_with_filters(int argc, char** argv) {
    std::vector<std::string_view> filters;
    for (const std::string_view given : std::span(argv, static_cast<size_t>(argc))) {
        const std::string_view name = given.substr(0, given.find('='));
        if (name == "--exclude" || name == "--include") filters.push_back(name);
    }
    if (std::ranges::adjacent_find(filters, std::greater_equal()) == filters.end()) return "";
    return "give --exclude once and then --include once, with commas between their patterns";
}

ParsedCommandLine parse_selecting_flags(int argc, char** argv, const CommandSpec& spec) {
    ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code || !command_takes_flag("exclude")) return parsed;
    std::string problem = problem_with_filters(argc, argv);
    // `rm -r --include '*.tmp'` would remove everything.
    if (FLAGS_exclude.empty() && !FLAGS_include.empty())
        problem = "--include only makes exceptions to --exclude; put --exclude '*' before it";
    if (!problem.empty()) parsed.exit_code = usage_error(spec, problem);
    return parsed;
}

}  // namespace sandstore
