// Refuses addresses where a command takes a path. Otherwise `backup create s3://vault/nightly` would write a local
// directory named "s3:". parse_flags() applies these checks to every command.
//
// An address is a URL or has one of the forms host:/path, user@host:path, :/path and :path.
// Such a file is named as ./s3:/bucket, or in the cluster as /s3:/bucket. Where a command takes only paths of the
// cluster, it accepts :/path too, as `sandstore cp` writes it.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace sandstore {

// Returns "/a" for ":/a", and any other text unchanged.
std::string without_cluster_mark(std::string_view path);

// Applies that to the arguments of `command` that can only be paths of the cluster.
void remove_cluster_marks(std::string_view command, std::span<std::string> arguments);

// Whether the flag, with underscores, takes a path of the cluster.
bool is_cluster_path_flag(std::string_view flag);

// Both return an empty string, or else what is wrong and how to name such a file.

// `command` is CommandSpec::name. Arguments that are not paths, and addresses that the command understands, pass.
std::string problem_with_path_arguments(std::string_view command, std::span<const std::string> arguments);

// `flag` has underscores. A flag takes a local path if its name ends in file, dir, dirs, ca, cert or out, or if it is
// listed in path_arguments.cc.
std::string problem_with_path_flag(std::string_view flag, std::string_view value);

}  // namespace sandstore
