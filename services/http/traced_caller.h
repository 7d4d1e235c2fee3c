// Names the caller in a request's record (runtime/request_trace.h).
#pragma once

#include "runtime/request_trace.h"
#include "services/access/gatekeeper.h"

namespace sandstore {

// Sets the address, and the user and key if the key exists: other text may be a secret that was typed into the wrong
// field. After a failed login these are the ones that the caller has claimed. `keeper` is null without authentication.
inline void describe_caller(const Gatekeeper* keeper, const Guest& guest, RequestRecord* record) {
    if (record->address.empty()) record->address = guest.remote;
    if (keeper == nullptr || !record->user.empty() || (guest.access_key.empty() && guest.certified.empty())) return;
    std::string ignored;
    const Account* account = keeper->account_of(guest, &ignored);
    record->user = account != nullptr ? account->caller.name() : guest.certified;
    if (account != nullptr || keeper->secret_of(guest)) record->access_key = key_id_of(guest.access_key);
}

}  // namespace sandstore
