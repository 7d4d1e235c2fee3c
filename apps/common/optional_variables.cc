#include "apps/common/optional_variables.h"

#include <algorithm>
#include <cstdio>
#include <utility>

namespace sandstore {

ParsedCommandLine parse_with_optional_variables(int argc, char** argv, const CommandSpec& spec,
                                                std::initializer_list<const char*> variables, bool (*are_needed)()) {
    const std::vector<std::string> arguments(argv + std::min(argc, 1), argv + argc);
    Environment environment = process_environment();
    ParsedCommandLine parsed = parse_flags(arguments, environment, spec);
    if (!parsed.error.empty()) {
        for (const char* name : variables) environment.erase(name);
        ParsedCommandLine without = parse_flags(arguments, environment, spec);
        if (!without.exit_code && !are_needed()) parsed = std::move(without);
    }
    for (const std::string& warning : parsed.warnings) std::fprintf(stderr, "%s\n", warning.c_str());
    return parsed;
}

}  // namespace sandstore
