// Turns the node of a machine that was set up without drives into the first drive of a host. The node keeps its ID, and
// its files stay where they are. Functions throw std::runtime_error.
#pragma once

#include <string>

#include "apps/setup/node_settings.h"

namespace sandstore {

// Asks the cluster, and throws unless the machine's node can become a drive beside others. Changes nothing.
void check_node_can_become_drive(const NodeSettings& settings);

// Labels `drive`, which holds the node's data directory or is it. The node may be running, and can still start without
// drives afterwards. Returns the directory that now holds the label, which the service must own.
std::string label_node_as_drive(const NodeSettings& settings, const std::string& drive);

}  // namespace sandstore
