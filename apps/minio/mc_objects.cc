// `mc cp`, `rm`, `mirror` and `stat`, in terms of `sandstore s3`.
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "apps/minio/mc_setup.h"
#include "apps/s3/s3_commands.h"
#include "runtime/flag_environment.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

// The paths of one command, which can use only one alias.
class McPaths {
 public:
    explicit McPaths(McAliases aliases) : aliases_(aliases) {}

    // Returns s3://BUCKET/KEY for ALIAS/BUCKET/KEY, and any other path as it is.
    std::string resolve(const std::string& path) {
        if (path.starts_with('-')) throw std::invalid_argument(str_cat("the flag ", path, " is not supported"));
        if (path.find("://") != std::string::npos)
            throw std::invalid_argument("expected ALIAS/BUCKET/KEY, not " + path);
        std::string_view rest = path;
        const std::string alias(s3::take_until(&rest, "/"));
        try {
            server_ = aliases_(alias);
        } catch (const std::exception&) {
            return path;
        }
        if (!alias_.empty() && alias != alias_)
            throw std::invalid_argument(
                "one command can use only one alias; copy between servers with `sandstore migrate`");
        if (rest.empty()) throw std::invalid_argument("expected ALIAS/BUCKET, not " + path);
        alias_ = alias;
        return str_cat("s3://", rest);
    }

    bool is_directory(const std::string& path) const {
        if (!path.starts_with("s3://")) return std::filesystem::is_directory(path);
        s3::Endpoint endpoint(server_);
        try {
            return s3::Place::parse(path, &endpoint).is_directory();
        } catch (const s3::Refused& refused) {
            if (refused.code != 403) throw;
            return false;  // The key may write without listing.
        }
    }

    // Returns whether `path` is a whole bucket, and throws if that does not exist.
    bool is_bucket(const std::string& path) const {
        s3::Endpoint endpoint(server_);
        const s3::Place place = s3::Place::parse(path, &endpoint);
        if (place.path.empty()) place.list_first_key();
        return place.path.empty();
    }

    // The alias alone decides about the server and the key, whatever variables the container has.
    void run(int (*command)(int, char**), std::vector<std::string> arguments) const {
        for (const auto& [name, value] : process_environment()) {
            if (name.starts_with("AWS_") || name.starts_with("SANDSTORE_")) unsetenv(name.c_str());
        }
        setenv("AWS_ACCESS_KEY_ID", server_.who.access_key.c_str(), 1);
        setenv("AWS_SECRET_ACCESS_KEY", server_.who.secret.c_str(), 1);
        setenv("no_proxy", "*", 1);
        arguments.push_back("--endpoint-url=" + server_.url);
        if (server_.who.access_key.empty()) arguments.emplace_back("--no-sign-request");
        std::vector<char*> pointers;
        pointers.reserve(arguments.size());
        for (std::string& argument : arguments) pointers.push_back(argument.data());
        if (command(static_cast<int>(pointers.size()), pointers.data()) != 0)
            throw std::runtime_error(str_cat(arguments[0], " failed for ", arguments[1]));
    }

 private:
    const McAliases aliases_;
    std::string alias_;
    s3::Endpoint::Options server_;
};

bool take_recursive(std::vector<std::string>* words) {
    return std::erase(*words, "-r") + std::erase(*words, "--recursive") > 0;
}

void demand_alias(const std::string& path) {
    if (!path.starts_with("s3://"))
        throw std::invalid_argument(str_cat(path, " starts with no known alias; define one with `mc alias set`"));
}

}  // namespace

void mc_copy(std::vector<std::string> words, McAliases aliases) {
    const bool is_recursive = take_recursive(&words);
    McPaths paths(aliases);
    for (std::string& word : words) word = paths.resolve(word);
    if (words.size() < 2) throw std::invalid_argument("expected `cp [--recursive] SOURCE... TARGET`");
    std::string target = words.back();
    words.pop_back();
    for (const std::string& source : words) demand_alias(source.starts_with("s3://") ? source : target);
    if (!target.ends_with('/') && (words.size() > 1 || is_recursive || paths.is_directory(target))) target += '/';
    for (const std::string& source : words) {
        const bool is_tree = is_recursive && paths.is_directory(source);
        // As with rsync, "dir" copies the directory and "dir/" its content.
        const std::string name = is_tree ? source.substr(source.rfind('/') + 1) : "";
        paths.run(s3::copy_command, {"cp", source, name == "." || name == ".." ? target : target + name,
                                     str_cat("--recursive=", is_tree)});
    }
}

void mc_remove(std::vector<std::string> words, McAliases aliases) {
    const bool is_recursive = take_recursive(&words);
    if (std::erase(words, "--force") == 0 && is_recursive) throw std::invalid_argument("--recursive requires --force");
    McPaths paths(aliases);
    for (std::string& word : words) demand_alias(word = paths.resolve(word));
    if (words.empty()) throw std::invalid_argument("expected `rm [--recursive --force] ALIAS/BUCKET/KEY...`");
    for (const std::string& target : words)
        paths.run(s3::remove_command,
                  {"rm", target, str_cat("--recursive=", is_recursive && paths.is_directory(target))});
}

void mc_mirror(std::vector<std::string> words, McAliases aliases) {
    const bool overwrites = std::erase(words, "--overwrite") > 0;
    const bool removes = std::erase(words, "--remove") > 0;
    const bool is_dry_run = std::erase(words, "--dry-run") > 0;
    McPaths paths(aliases);
    for (std::string& word : words) word = paths.resolve(word);
    if (words.size() != 2)
        throw std::invalid_argument("expected `mirror [--overwrite] [--remove] [--dry-run] SOURCE TARGET`");
    demand_alias(words[0].starts_with("s3://") ? words[0] : words[1]);
    paths.run(overwrites ? s3::sync_command : s3::sync_missing_command,
              {"sync", words[0], words[1], str_cat("--delete=", removes), str_cat("--dry-run=", is_dry_run)});
}

void mc_stat(std::vector<std::string> words, McAliases aliases) {
    McPaths paths(aliases);
    for (std::string& word : words) demand_alias(word = paths.resolve(word));
    for (const std::string& target : words) {
        const bool is_folder = paths.is_bucket(target) || paths.is_directory(target);
        if (!is_folder) paths.run(s3::stat_command, {"stat", target});
        std::printf("name: %s\ntype: %s\n", target.c_str(), is_folder ? "folder" : "file");
    }
}

}  // namespace sandstore
