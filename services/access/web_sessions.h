// The web console's login sessions. A session stands for an access key and is valid on every node, also after a
// restart: its cookie is signed with a secret of the cluster, so a login stores nothing and needs no quorum. A logout
// is stored with the identities (logouts.h), and reaches every node as the removal of a key does (directory_cache.h).
// The cookie is hidden from scripts and is not sent by other sites.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/tls/access_key.h"
#include "services/access/delayed_calls.h"
#include "services/access/directory_cache.h"
#include "services/access/logouts.h"
#include "services/crypto/cluster_key.h"

namespace sandstore {

class WebSessions {
 public:
    using Done = std::function<void(const pb::Status&)>;  // Called once, now or later.

    struct Options {
        std::function<std::string()> secret;  // The same on every node.
        std::vector<AccessKey> root_keys;     // They have no record, so their sessions end when their secret changes.
        DirectoryCache* cache = nullptr;      // The Gatekeeper's, which must outlive this. Null: the node has none.
        std::optional<ClusterKey> key = {};   // Replaces `secret`, and adds its own root key.
    };

    struct Session {
        std::string access_key;
        std::string csrf_token;  // Required with every request that is not a GET or HEAD.
        uint64_t id = 0;         // For Guest::session.
    };

    WebSessions(DelayedCalls::Sleep sleep, Dispatcher& dispatcher, Options options);

    // Call this before find(). If the Cookie header has a session, it renews the identities. A node that is cut off
    // goes by the last known ones, and fails with UNAVAILABLE only if they do not have the session's key.
    void refresh(std::string_view cookie_header, Done done);
    // Returns the session that a Cookie header names, or null if it is forged, expired or logged out. The Gatekeeper
    // checks its access key. The result is valid until the next call.
    const Session* find(std::string_view cookie_header);
    // Checks a session by current identities, and waits out an election for them. OK, EPERM or UNAVAILABLE.
    void confirm(const std::string& access_key, uint64_t id, Done done);

    // Returns the Set-Cookie line for the response. The caller has verified the key.
    std::string open(const std::string& access_key, bool over_tls, std::string* csrf_token);
    // Ends the session, if the header has one. OK: every node refuses it. UNAVAILABLE: this node does, and keeps trying
    // to tell the others. In both cases, respond with cleared_cookie().
    void close(std::string_view cookie_header, Done done);
    std::string cleared_cookie(bool over_tls) const { return cookie_line("", 0, over_tls); }

 private:
    struct Closing {
        Logout logout;
        uint64_t until_us = 0;  // When `done` stops waiting.
        Done done;              // Null once it has been called.
    };

    // `secret` is an index into ClusterKey::accepted().
    std::optional<Session> parse(std::string_view cookie_header) const;
    std::optional<Session> parse_with(std::string_view cookie_header, size_t secret) const;
    std::string root_secret(std::string_view access_key, size_t secret = 0) const;  // Empty: it is not root's.
    std::string sign(std::string_view use, const std::string& access_key, uint64_t id, size_t secret = 0) const;
    std::string cookie_name(size_t secret = 0) const;
    std::string cookie_line(std::string_view value, uint64_t lifetime_us, bool over_tls) const;
    bool has_ended(const std::string& access_key, uint64_t id) const;
    void store_logouts();
    void retry_logouts(std::string_view why);
    void finish_logouts();

    Dispatcher& dispatcher_;
    const Options options_;
    DelayedCalls timers_;
    DirectoryCache own_cache_;  // Used only without Options::cache.
    DirectoryCache& cache_;
    uint64_t last_id_ = 0;
    std::optional<Session> found_;
    std::vector<Closing> closing_;  // Oldest first. While there are any, one attempt to store them is in progress.
    size_t stored_ = 0;             // The first so many of closing_ are committed, and wait for the other nodes.
};

}  // namespace sandstore
