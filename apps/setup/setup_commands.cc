#include "apps/setup/setup_commands.h"

#include <csignal>
#include <cstdio>
#include <stdexcept>

#include "runtime/one_line.h"

namespace sandstore {

int run_setup_command(const CommandSpec& spec, int argc, char** argv,
                      const std::function<void(const std::vector<std::string>&)>& work) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    std::signal(SIGPIPE, SIG_IGN);
    try {
        work(parsed.positionals);
        return 0;
    } catch (const std::invalid_argument& why) {
        return usage_error(spec, why.what());
    } catch (const std::runtime_error& why) {
        std::fprintf(stderr, "sandstore %s: %s\n", std::string(spec.name).c_str(), one_line(why.what()).c_str());
        return 1;
    }
}

void throw_if_problem(const std::string& problem) {
    if (!problem.empty()) throw std::runtime_error(problem);
}

}  // namespace sandstore
