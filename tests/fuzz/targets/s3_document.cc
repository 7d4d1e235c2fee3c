// XML and JSON of S3: as each of a bucket's settings, as an ACL, as a batch, as the policy of a form and as the wish
// for a presigned URL. And as a text in XML that is written here, which must be read back the same.
#include "runtime/check.h"
#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/objects/lifecycle.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/batch.h"
#include "services/s3/protocol/form.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/url_wish.h"
#include "tests/fuzz/input.h"

namespace sandstore::s3 {
namespace {

// The URL is refused, or it is good for what was wished.
void use_url(const UrlWish& wish) {
    const std::string url = presign(wish.request, wish.expires_s, {"key", "secret", "region"}, 0);
    Request used = Request::parse(wish.request.method, url, wish.request.headers, "");
    const std::optional<Claim> claim = claim_of(&used, "region", 0);
    SANDSTORE_CHECK(claim && used.bucket == wish.request.bucket && used.key == wish.request.key, url);
    SigningKey key("secret", claim->scope);
    SANDSTORE_CHECK(claim->is_proven_by(key), url);
}

}  // namespace
}  // namespace sandstore::s3

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    using namespace sandstore::s3;
    const std::string text(text_of(data, size));
    const auto attempt = [](const auto& work) {
        try {
            work();
        } catch (const Error& error) {
            SANDSTORE_CHECK(error.code != kInternalError, error.what());
        }
    };
    pb::Bucket bucket;
    bucket.set_name("b");
    bucket.set_versioning(pb::VERSIONING_ENABLED);
    for (const Setting& setting : settings()) {
        if (text.find(setting.root) != std::string::npos)
            attempt([&] { put_setting(setting.subresource, text, &bucket); });
    }
    cors_headers(bucket, "ab", "GET", "");
    Lifecycle(bucket, 86'400'000'000).of_current("a", {});
    attempt([&] { acl_in(Element::parse(text, "")); });
    attempt([&] { batch_in(text); });
    attempt([&] { use_url(url_wish_in(text, "host")); });
    attempt([&] { check_form_policy({{"key", "a"}, {"policy", base64_encode(text)}}, 0); });
    if (text.find('\0') != std::string::npos) return 0;
    SANDSTORE_CHECK(Element::parse(XmlWriter("A").add("B", text).finish(), "A")["B"].text == text, text);
    return 0;
}
