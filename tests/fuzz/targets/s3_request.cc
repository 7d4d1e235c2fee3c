// What a stranger sends to the S3 port: HTTP, the target, signatures, aws-chunked bodies and forms. It is refused with
// an Error or taken, and where the network cuts it makes no difference to the content.
#include "runtime/check.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/body_decoder.h"
#include "services/s3/protocol/customer_key.h"
#include "services/s3/protocol/form.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/words.h"
#include "tests/fuzz/input.h"

namespace sandstore::s3 {
namespace {

std::string content_of(const RequestHead& head, const std::vector<std::string>& body) {
    static const auto kKey = std::make_shared<SigningKey>("secret", "scope");
    Request request = Request::parse(head.method, head.target, head.headers, "s3");
    request.subresource();
    const std::optional<Claim> claim = claim_of(&request, "us-east-1", *parse_amz_time("20260101T000000Z"));
    if (claim) claim->is_proven_by(*kKey);
    request.copy_source();
    check_request(&request, "PutObject");
    for (const pb::NamedValue& header : metadata_in(request.headers)) {
        SANDSTORE_CHECK((header.name() + header.value()).find_first_of("\r\n") == std::string::npos, header.name());
    }
    tags_in(request.header("x-amz-tagging"));
    CustomerKey(request.headers, CustomerKey::kOwn).headers();
    BodyDecoder decoder(request.headers, claim ? &*claim : nullptr, kKey);
    ContentCheck check(request.headers, pb::CHECKSUM_NONE);
    std::optional<FormReader> form;
    if (request.method == "POST") form.emplace(request.header("content-type"));
    std::string content;
    for (const std::string& piece : body) {
        const std::string bytes = decoder.decode(piece);
        check.add(bytes);
        content += !form ? bytes : form->is_done() || bytes.empty() ? "" : form->feed(bytes);
    }
    decoder.finish();
    check.finish(decoder.trailers());
    if (form) claim_of_form(form->fields(), "us-east-1");
    return content;
}

// Nothing: it is no whole request of HTTP.
std::optional<std::string> outcome_of(std::string_view bytes, size_t piece_bytes) {
    RequestParser parser;
    std::vector<std::string> body;
    for (size_t taken = 0, arrived = 0; !parser.is_done(); arrived += piece_bytes) {
        std::string_view input = bytes.substr(taken, arrived - taken);
        taken += input.size();
        if (parser.feed(&input, &body.emplace_back()) != RequestParser::Result::kGood ||
            arrived > bytes.size() + 2 * piece_bytes)
            return std::nullopt;
        taken -= input.size();
    }
    try {
        return content_of(parser.head(), body);
    } catch (const Error&) {
        return "refused";
    }
}

}  // namespace
}  // namespace sandstore::s3

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    const std::string_view bytes = text_of(data, size);
    const auto whole = s3::outcome_of(bytes, size + 1);
    const auto cut = s3::outcome_of(bytes, 1 + size / 256 + chance_of(bytes).below(16));
    SANDSTORE_CHECK(!whole || !cut || whole == cut, *whole, " or ", *cut);
    return 0;
}
