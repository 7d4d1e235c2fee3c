// The settings file that `init` and `join` complete. A flag comes first, then what the file has, then the
// command's default. Names are those of flags: "data_dir". Functions throw std::runtime_error.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/flags.h"

namespace sandstore {

class NodeSettings {
 public:
    // The flags of `sandstore node` that both commands take.
    static std::vector<std::string_view> flags();

    // Reads the file if it exists, and applies the parsed flags. Values that the package has shipped count as unset.
    explicit NodeSettings(std::string path);

    const std::string& path() const { return path_; }
    bool is_complete() const { return is_complete_; }  // `init` or `join` wrote it.
    const std::string& original_text() const { return text_; }

    std::string get(std::string_view flag) const;  // Empty: not set.
    void set(std::string_view flag, const std::string& value);
    void set_default(std::string_view flag, const std::string& value);
    void add_http_hosts(const std::string& hosts);

    // Of a host with a node for each drive: all its drives. Empty: the machine runs one node.
    std::vector<std::string> drives() const;
    // Adds the directories of `arguments` and of --metadata-drives that are not listed yet, and returns those. On a
    // machine that was set up without drives, its node's directory becomes the first. Throws std::invalid_argument.
    std::vector<std::string> add_drives(const std::vector<std::string>& arguments);
    // The ID of the machine's node, or of its first drive's. With drives, `node_id` itself is the host's name.
    std::string first_node() const;

    // For a node whose settings file is lost, as after purging the package of release 0.5 or 0.6: sets its name, its
    // address and the paths of its keys from the files beside it. Returns false if they are not there.
    bool recover_from_key_files();

    // Throws if the file describes a node that somebody has configured by hand, with peers or certificates.
    void refuse_manual_setup() const;
    std::string text() const;

 private:
    std::string path_;
    std::string text_;
    Environment variables_;
    bool is_complete_ = false;
};

}  // namespace sandstore
