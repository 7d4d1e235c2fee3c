#include "services/search/sources/protection.h"

#include <utility>

#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore::search {

Protection Protection::of(const pb::Attributes& attributes, std::string acl) {
    return {attributes.uid(), attributes.gid(), attributes.mode() & 0777, std::move(acl)};
}

std::string Protection::acl_mark() const {
    constexpr size_t kAclHashBytes = 16;
    if (acl.empty()) return str_cat(kAclMarkStart, "none");
    const std::string hash = Signer("acl").sign(str_cat(uid, " ", gid, " ", mode, " ", acl));
    return str_cat(kAclMarkStart, to_hex(hash.substr(0, kAclHashBytes)));
}

}  // namespace sandstore::search
