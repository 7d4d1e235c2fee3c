// smoke: the check of a cluster, as a program of its own.
#include "apps/common/saved_settings.h"
#include "apps/common/short_help.h"
#include "apps/smoke/smoke_command.h"
#include "apps/terminal/standard_streams.h"

int main(int argc, char** argv) {
    sandstore::open_standard_streams();
    sandstore::enable_saved_settings(nullptr);
    sandstore::enable_short_help();
    return sandstore::finish_output("smoke", sandstore::smoke_command(argc, argv));
}
