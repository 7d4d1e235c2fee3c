#include "apps/gateways/minio_identities.h"

#include <cstdio>
#include <cstdlib>
#include <utility>
#include "apps/gateways/minio_mode.h"
#include "runtime/json/strict_json.h"
#include "services/http/request_access.h"
#include "services/s3/authorization.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/xml.h"

namespace sandstore {
namespace {

Task<pb::AccessReply> call_gatekeeper(Gatekeeper& keeper, Guest guest, pb::AccessCall call) {
    const Awaited<pb::AccessReply> answered;
    keeper.call(guest, std::move(call), "", Gatekeeper::kPatienceUs,
                [done = answered.callback()](const pb::Status& refusal, pb::AccessReply reply) {
                    done(refusal.code() == pb::STATUS_OK ? std::move(reply) : access_error(403, refusal.message()));
                });
    co_return co_await answered;
}

Task<std::string> run_mc_admin(s3::Gateway& gateway, HttpExchange& exchange, RequestAccess& access) {
    co_await gateway.dialect().refresh();
    if (!gateway.acts_as_minio(nullptr) || access.keeper == nullptr)
        cluster::fail(s3::kNotImplemented,
                      "mc admin needs authentication and `sandstore s3 dialect minio`. "
                      "Or use `sandstore user`, `key` and `policy`.");
    const RequestHead& head = exchange.head();
    if (head.headers.contains("origin"))
        cluster::fail(s3::kAccessDenied, "Web pages cannot manage identities on this port.");
    s3::Request request = s3::Request::parse(head.method, head.target, head.headers, "");
    const std::optional<s3::Claim> claim = s3::claim_of(&request, "", gateway.store().router().wall_us());
    if (!claim || claim->scope.empty())
        cluster::fail(s3::kAccessDenied, "mc admin requires an alias with an access key.");
    access.guest.access_key = claim->access_key;
    const std::optional<std::string> body = co_await exchange.read_all(kAccessCallBytesMax);
    if (!body)
        cluster::fail(s3::kInvalidRequest, str_cat("The request must not exceed ", kAccessCallBytesMax, " bytes."));
    const pb::Status known = co_await access.await_identities();
    s3::demand(known);
    const std::string key = mc_admin_key(gateway.prove(access.guest, *claim, request)->secret);
    const pb::Status valid = access.keeper->recheck(access.guest, Need());
    if (valid.code() != pb::STATUS_OK) s3::fail_for_key(valid.message());
    const std::optional<std::string> bytes = unseal(key, "call", *body);
    pb::AccessCall call;
    if (request.header("x-amz-content-sha256") != s3::sha256_hex(*body) || !bytes || !call.ParseFromString(*bytes))
        cluster::fail(s3::kInvalidRequest, "The request body is damaged.");
    exchange.welcome();
    const pb::AccessReply reply = co_await call_gatekeeper(*access.keeper, access.guest, std::move(call));
    co_return seal(key, "reply", reply.SerializeAsString());
}

void log_provider_failure(Dispatcher& dispatcher, const std::string& path, const std::string& error) {
    dispatcher.logger().write(LogLevel::kError, dispatcher.wall_us(), "access",
                              "Cannot apply the MINIO_IDENTITY_OPENID_ variables",
                              {{"record", path}, {"error", error}});
}

// Whether a provider is stored that may admit other users than `wanted` does.
bool is_outdated_provider(const Directory& directory, const std::string& path, const std::string& wanted) {
    const auto stored = directory.records().find(path);
    if (stored == directory.records().end()) return false;
    std::string ignored;
    Json::Value fields = parse_json(wanted, &ignored).value_or(Json::Value());
    fields.removeMember("secret");
    Json::Value present = stored->second.fields;
    present.removeMember("owns_nobody");  // The cluster adds it.
    return fields != present;
}

}  // namespace

std::string mc_admin_key(std::string_view secret_key) {
    return Signer(kMcAdminParameter).sign(secret_key);
}

Task<> serve_mc_admin(s3::Gateway& gateway, HttpExchange& exchange) {
    RequestAccess access(gateway.options().keeper.get(), exchange, "s3");
    access.operation = "login";
    int code = 200;
    std::string body;
    try {
        body = co_await run_mc_admin(gateway, exchange, access);
    } catch (const cluster::Error& error) {
        access.refuse(make_status(pb::STATUS_EPERM, error.what()));
        code = error.code.http;
        body = s3::XmlWriter("Error").add("Code", error.code.name).add("Message", error.what()).finish();
    }
    const size_t length = body.size();
    co_await exchange.answer(code, "Server: Sandstore\r\nContent-Type: application/octet-stream\r\n", length,
                             Payload(std::move(body)));
}

Task<> store_minio_providers(Gatekeeper& keeper) {
    for (bool is_known = false, has_logged = false; !is_known;) {
        const Awaited<bool> renewed;
        keeper.cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
        is_known = co_await renewed;
        // A host may wait long for the others.
        if (!is_known && !std::exchange(has_logged, true))
            log_provider_failure(keeper.dispatcher(), "providers", "the identities cannot be read");
    }
    std::map<std::string, std::string> wanted;  // An empty record is removed.
    for (const auto& entry : keeper.cache().directory().records()) {
        if (entry.first.starts_with(str_cat("providers/", kMinioProviderName))) wanted[entry.first] = "";
    }
    for (const auto& entry : minio_mode().providers) wanted["providers/" + entry.first] = entry.second;
    Guest root("127.0.0.1:0", true);
    root.access_key = keeper.options().key.root().id;
    root.route = "environment";
    for (const auto& entry : wanted) {
        pb::AccessCall call;
        call.set_method(entry.second.empty() ? "DELETE" : "PUT");
        call.set_path(entry.first);
        call.set_json(entry.second);
        const pb::AccessReply reply = co_await call_gatekeeper(keeper, root, call);
        if (reply.code() / 100 == 2) continue;
        log_provider_failure(keeper.dispatcher(), entry.first, reply.json());
        if (!is_outdated_provider(keeper.cache().directory(), entry.first, entry.second)) continue;
        std::fprintf(stderr, "sandstore server: stopping, because %s would keep its previous settings: %s\n",
                     entry.first.c_str(), reply.json().c_str());
        std::_Exit(1);
    }
}

}  // namespace sandstore
