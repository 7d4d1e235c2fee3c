// `sandstore requests`: shows the records of the nodes' request logs (services/requests/request_log.h).
#pragma once

namespace sandstore {

int requests_command(int argc, char** argv);

}  // namespace sandstore
