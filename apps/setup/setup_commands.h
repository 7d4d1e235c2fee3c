// The commands that create a secure cluster and connect to it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

int init_command(int argc, char** argv);
int join_command(int argc, char** argv);
int leave_command(int argc, char** argv);
int rotate_keys_command(int argc, char** argv);
int token_command(int argc, char** argv);
int login_command(int argc, char** argv);
int logout_command(int argc, char** argv);
int env_command(int argc, char** argv);

// Parses the flags and calls `work` with the other arguments. Returns the exit status: 2 if `work` throws
// std::invalid_argument, and 1 for std::runtime_error.
int run_setup_command(const CommandSpec& spec, int argc, char** argv,
                      const std::function<void(const std::vector<std::string>&)>& work);

// Throws std::runtime_error unless `problem` is empty.
void throw_if_problem(const std::string& problem);

}  // namespace sandstore
