#include "services/s3/website.h"

#include "net/http/browsers.h"
#include "services/policy/request_context.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/website_settings.h"

namespace sandstore::s3 {
namespace {

constexpr int kMovedPermanently = 301, kFound = 302;
constexpr ErrorCode kNoWebsite{404, "NoSuchWebsiteConfiguration"};

std::string bucket_of_site(std::string_view host_header, std::string_view domain) {
    std::string name = lower_case(trimmed(host_name_in(host_header), "."));
    const std::string suffix = "." + lower_case(trimmed(domain, "."));
    if (name.ends_with(suffix)) name.resize(name.size() - suffix.size());
    return name;
}

class SiteVisit {
 public:
    SiteVisit(Call& call, const WebsiteOptions& options) : call_(call), request_(call.request) {
        const RequestHead& head = call.exchange.head();
        request_.method = head.method;
        request_.path = head.path();
        request_.headers = head.headers;
        std::erase_if(request_.headers, [](const auto& header) { return header.first.starts_with("x-"); });
        request_.bucket = bucket_of_site(head.header("host"), options.domain);
        call.operation = head.method == "HEAD" ? "HeadObject" : "GetObject";
        call.is_sandboxed = is_own_host(head.header("host"), options.console_hosts);
    }

    Task<> serve() {
        const std::optional<Error> refusal = co_await refusal_of(send_page());
        if (!refusal) co_return;
        if (!site_.error_key.empty() && (refusal->code == kNoSuchKey || refusal->code == kAccessDenied)) {
            const std::optional<Error> second = co_await refusal_of(send_error_document(refusal->code.http));
            if (!second) co_return;
        }
        call_.add_headers(refusal->headers);
        std::string text = str_cat(refusal->code.http, " ", refusal->code.name, ": ", refusal->what(), "\n");
        co_await call_.answer_document(std::move(text), "text/plain; charset=utf-8", refusal->code.http);
    }

 private:
    Task<std::optional<Error>> refusal_of(Task<> step) {
        try {
            co_await step;
        } catch (const Error& error) {
            if (error.code.http >= kInternalError.http || call_.exchange.is_answered()) throw;
            call_.clear_headers();
            co_return error;
        }
        co_return std::nullopt;
    }

    // A visitor cannot tell a private bucket from one that does not exist.
    Task<> find_site() {
        try {
            co_await call_.find_bucket(is_bucket_name(request_.bucket), true);
        } catch (const Error& error) {
            if (error.code != kNoSuchBucket) throw;
        }
        if (!call_.bucket || call_.bucket->document("website").empty())
            fail(kNoWebsite, "There is no website with this host name.");
        site_ = WebsiteSettings::read(Element::parse(call_.bucket->document("website"), ""));
    }

    Task<> open(std::string key) {
        check_key(key);
        request_.key = key;
        const std::optional<pb::PartSelection> parts = parts_to_read(request_);
        const bool with_data = request_.method == "GET";
        call_.object = co_await call_.open(call_.bucket, key, kCurrentVersion, "s3:GetObject", with_data, parts);
    }

    Task<> send_page() {
        if (request_.method != "GET" && request_.method != "HEAD")
            fail(kMethodNotAllowed, "A website allows only GET and HEAD.", "", "Allow: GET, HEAD\r\n");
        if (!request_.path.starts_with('/')) fail(kInvalidRequest, "The path must begin with a slash.");
        co_await call_.log_in(std::nullopt);
        if (call_.options.keeper) call_.pace_transfers();
        co_await find_site();
        call_.allow_origin();
        std::string key = url_decode(request_.path);
        key.erase(0, key.find_first_not_of('/'));  // A redirect to //name would lead to another host.
        const bool is_directory = key.empty() || key.ends_with('/');
        if (is_directory) key += site_.index;
        const std::optional<Error> refusal = co_await refusal_of(open(key));
        if (!refusal) co_return co_await send_object_or_redirect();
        if (refusal->code != kNoSuchKey && refusal->code != kAccessDenied) throw Error(*refusal);
        if (!is_directory) {
            const std::optional<Error> no_index = co_await refusal_of(open(str_cat(key, "/", site_.index)));
            if (!no_index) co_return co_await redirect_to_directory(key);
        }
        // Unlike S3's own 404, this one needs no s3:ListBucket.
        if (!call_.has_right("s3:GetObject", call_.bucket.get(), key, &pb::ObjectVersion::default_instance()))
            call_.deny();
        fail(kNoSuchKey, "The page does not exist.");
    }

    Task<> send_object_or_redirect() {
        const auto& headers = call_.object.headers();
        const auto redirect = std::ranges::find(headers, kRedirectHeader, &pb::NamedValue::name);
        if (redirect == headers.end()) return get_object(call_);
        call_.add_header("Location", redirect->value());
        return call_.answer(kMovedPermanently);
    }

    Task<> redirect_to_directory(const std::string& key) {
        const std::string_view query = call_.exchange.head().query();
        call_.add_header("Location", str_cat("/", url_encode(key, true), query.empty() ? "/" : "/?", query));
        return call_.answer(kFound);
    }

    Task<> send_error_document(int code) {
        std::erase_if(request_.headers,
                      [](const auto& header) { return header.first == "range" || header.first.starts_with("if-"); });
        co_await open(site_.error_key);
        call_.success_code = code;
        co_await get_object(call_);
    }

    Call& call_;
    Request& request_;
    WebsiteSettings site_;
};

}  // namespace

Task<> serve_website(Call& call, const WebsiteOptions& options) {
    SiteVisit visit(call, options);
    co_await visit.serve();
}

}  // namespace sandstore::s3
