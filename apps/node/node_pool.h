// --pool: identical containers share one volume, and each becomes the first node in it that is not running.
#pragma once

#include <string>

namespace sandstore {

// Finds the lowest N for which no process has the directory `*data_directory`/`*node_id`-N, creates that if necessary,
// and locks it until the process ends. Then sets both arguments to those of that node. Returns why not, or nothing.
[[nodiscard]] std::string claim_node_of_pool(std::string* node_id, std::string* data_directory);

// As claim_node_of_pool(), but it chooses the number of the running node `running_id`, and changes no file.
[[nodiscard]] std::string name_node_of_pool(const std::string& running_id, std::string* node_id,
                                            std::string* data_directory);

}  // namespace sandstore
