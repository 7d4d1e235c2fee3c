// Copies files into, out of and within the cluster for the copy engine. Small uploads run concurrently.
#pragma once

#include "apps/copy/copier.h"
#include "client/client.h"

namespace sandstore {

std::unique_ptr<Copier> file_copier(Client& client);  // `client` must outlive the result.

}  // namespace sandstore
