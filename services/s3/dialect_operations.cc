// Showing and choosing the dialect, and the settings that MinIO reports without having them.
#include "services/s3/operations.h"

namespace sandstore::s3 {

Task<> get_dialect(Call& call) {
    pb::Dialect dialect = call.bucket && follows_minio(*call.bucket) ? pb::DIALECT_MINIO : pb::DIALECT_AWS;
    if (!call.bucket) dialect = co_await call.gateway().dialect().read();
    co_await call.answer_document(XmlWriter("Dialect").add_text(kDialectNames[dialect]).finish());
}

Task<> put_dialect(Call& call) {
    const std::string document = co_await call.read_document();
    const size_t chosen = Element::parse(document, "Dialect").choice({kDialectNames[0], kDialectNames[1]});
    co_await call.gateway().dialect().set(static_cast<pb::Dialect>(chosen));
    co_await call.answer(kOk);
}

Task<> get_absent_setting(Call& call) {
    const std::string_view name = call.request.subresource();
    if (!follows_minio(*call.bucket)) fail(kNotImplemented, str_cat("?", name, " is not implemented."));
    if (name == "replication")
        fail({404, "ReplicationConfigurationNotFoundError"}, "The bucket has no replication configuration.");
    if (name == "requestPayment")
        return call.answer_document(XmlWriter("RequestPaymentConfiguration").add("Payer", "BucketOwner").finish());
    return call.answer_document(
        XmlWriter(name == "logging" ? "BucketLoggingStatus" : "AccelerateConfiguration").finish());
}

}  // namespace sandstore::s3
