// sandstore cp, sync, mv, ls and rm, whose arguments are addresses (addresses.h).
#pragma once

namespace sandstore {

int cp_command(int argc, char** argv);
int sync_command(int argc, char** argv);
int mv_command(int argc, char** argv);
int ls_command(int argc, char** argv);
int rm_command(int argc, char** argv);

}  // namespace sandstore
