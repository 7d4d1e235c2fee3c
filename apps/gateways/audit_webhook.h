// Posts the audit log's lines to --audit-webhook.
#pragma once

#include <functional>
#include <string>

namespace sandstore {

// Returns AuditLog::Options::webhook for `url`. It uses no proxy. With https:// it accepts any certificate from
// --tls-ca, and shows the node's own if the server asks for one.
std::function<std::string(const std::string& json)> make_audit_webhook(std::string url);

}  // namespace sandstore
