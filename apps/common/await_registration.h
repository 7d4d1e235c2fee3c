// For commands that read the root group directly and must not miss the content of a new S3 object.
#pragma once

#include "client/client.h"

namespace sandstore {

// Waits until the root group knows the blobs of all objects that were committed before the call, which normally takes
// up to two seconds. Fails with DEADLINE_EXCEEDED after the client's timeout.
// Needs cluster:Backup or cluster:GetChunks.
ClientStatus await_registration(Client& client);

}  // namespace sandstore
