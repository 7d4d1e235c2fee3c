// A node's copy of each provider's discovery document and signing keys. They are fetched at their first use, when they
// are ten minutes old, and at most once a minute for an unknown key. After a failure the last good copy stays in use,
// no request waits, health reports the provider, and the node retries in the background.
#pragma once

#include <list>
#include <map>
#include <memory>
#include <string>

#include "runtime/dispatcher.h"
#include "services/access/directory_cache.h"
#include "services/oidc/provider_client.h"

namespace sandstore::oidc {

class MetadataCache {
 public:
    struct Entry {
        ProviderMetadata metadata;
        bool is_failing = false;  // The last fetch has failed.

        std::string source;  // The fields of the record that say where to fetch.
        bool is_fetching = false;
        uint64_t fresh_until_us = 0;
        uint64_t next_search_us = 0;  // For an unknown key.
        std::vector<std::function<void(bool)>> waiters;
    };

    // All four must outlive this.
    MetadataCache(event_base* loop, OutsideClient& outside, Dispatcher& dispatcher, DirectoryCache& identities)
        : loop_(loop), outside_(outside), dispatcher_(dispatcher), identities_(identities) {}

    // `provider` has the current fields of the record `name`. `token` may be null, or needs a key that verifies it.
    Task<std::shared_ptr<const Entry>> get(std::string name, Json::Value provider, const Jwt* token);

 private:
    bool is_current(const std::string& name, const Entry& entry) const;
    Task<> fetch(std::string name, Json::Value provider, std::shared_ptr<Entry> entry);
    void report(const std::string& name, bool is_failing);

    event_base* const loop_;
    OutsideClient& outside_;
    Dispatcher& dispatcher_;
    DirectoryCache& identities_;
    std::map<std::string, std::shared_ptr<Entry>> entries_;
    std::list<Task<>> fetches_;
};

}  // namespace sandstore::oidc
