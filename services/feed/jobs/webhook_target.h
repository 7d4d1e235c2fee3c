// The definitions of webhook targets.
#pragma once

#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// A row of kDefinitionRows, without the secret (Site::secret_of) and the generation (JobContext).
struct WebhookTarget {
    static WebhookTarget parse(const Json::Value& stored);
    void write_to(Json::Value* stored) const;  // Keeps the other members.

    std::string url;
    std::string ca;       // PEM. Empty: the system's CAs are trusted.
    std::string cluster;  // Site::cluster() when it was set.
    bool is_from_environment = false;
};

// Carries out a validated request to `set`, `clear` or `remove` the target whose row is `stored`. `save` writes that
// row, and returns when no job follows the earlier definition any more. Returns the number of set-aside events that it
// has discarded. Throws cluster::Error.
Task<uint64_t> change_webhook(Site& site, Json::Value request, Document* stored, std::function<Task<>()> save);

}  // namespace sandstore::feed
