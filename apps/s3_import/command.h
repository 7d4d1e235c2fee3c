// `sandstore migrate`, which chooses between its three forms, and the form `--from-server`.
#pragma once

namespace sandstore {

int migrate_command(int argc, char** argv);

}  // namespace sandstore
