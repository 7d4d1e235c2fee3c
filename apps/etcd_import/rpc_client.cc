#include "apps/etcd_import/rpc_client.h"

#include <charconv>
#include <vector>

#include "net/user_agent.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

namespace sandstore::etcd_import {
namespace {

constexpr int32_t kRpcWindowBytes = 8 << 20;
constexpr size_t kRpcResponseBytesMax = size_t{256} << 20;
constexpr size_t kRpcReadBytes = 64 << 10;

std::string_view text_at(const uint8_t* bytes, size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
}

}  // namespace

RpcClient::RpcClient(const HostPort& address, const TlsFiles* tls)
    : socket_(address, tls), authority_(to_string(address)), scheme_(tls == nullptr ? "http" : "https") {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session* opened = nullptr;
    if (nghttp2_session_callbacks_new(&callbacks) == 0) {
        set_callbacks(callbacks);
        if (nghttp2_session_client_new(&opened, callbacks, &call_) == 0) session_.reset(opened);
    }
    nghttp2_session_callbacks_del(callbacks);
    SANDSTORE_CHECK(session_ != nullptr, "no memory for an HTTP/2 session");
    const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kRpcWindowBytes};
    nghttp2_submit_settings(opened, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(opened, NGHTTP2_FLAG_NONE, 0, kRpcWindowBytes);
}

void RpcClient::set_callbacks(nghttp2_session_callbacks* callbacks) {
    const auto on_header = [](nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_bytes,
                              const uint8_t* value, size_t value_bytes, uint8_t, void* current) {
        Call& call = *static_cast<Call*>(current);
        if (frame->hd.stream_id != call.stream) return 0;
        const std::string_view text = text_at(value, value_bytes);
        if (text_at(name, name_bytes) == "grpc-status")
            std::from_chars(text.data(), text.data() + text.size(), call.status);
        if (text_at(name, name_bytes) == "grpc-message" && !text.empty())
            call.message = percent_decode(text, false).value_or(std::string(text));
        return 0;
    };
    const auto on_data = [](nghttp2_session*, uint8_t, int32_t id, const uint8_t* bytes, size_t size, void* current) {
        if (Call& call = *static_cast<Call*>(current); id == call.stream) call.responses.append(text_at(bytes, size));
        return 0;
    };
    const auto on_close = [](nghttp2_session*, int32_t id, uint32_t, void* current) {
        if (Call& call = *static_cast<Call*>(current); id == call.stream) call.is_open = false;
        return 0;
    };
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
}

void RpcClient::start(std::string_view method, const Proto& request) {
    if (call_.is_open) nghttp2_submit_rst_stream(session_.get(), NGHTTP2_FLAG_NONE, call_.stream, NGHTTP2_CANCEL);
    call_ = {};
    call_.unsent = grpc::message_prefix(static_cast<uint32_t>(request.ByteSizeLong())) + request.SerializeAsString();
    std::pair<std::string, std::string> fields[] = {{":method", "POST"},
                                                    {":scheme", std::string(scheme_)},
                                                    {":path", str_cat("/etcdserverpb.", method)},
                                                    {":authority", authority_},
                                                    {"content-type", "application/grpc"},
                                                    {"te", "trailers"},
                                                    {"user-agent", user_agent()},
                                                    {"token", token}};
    std::vector<nghttp2_nv> headers;
    for (auto& [name, value] : fields) {
        if (value.empty()) continue;
        headers.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()),
                           name.size(), value.size(), NGHTTP2_NV_FLAG_NONE});
    }
    nghttp2_data_provider body{};
    body.read_callback = [](nghttp2_session*, int32_t, uint8_t* to, size_t bytes_max, uint32_t* flags,
                            nghttp2_data_source*, void* current) {
        std::string& unsent = static_cast<Call*>(current)->unsent;
        const size_t bytes = unsent.copy(reinterpret_cast<char*>(to), bytes_max);
        if (unsent.erase(0, bytes).empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
        return static_cast<ssize_t>(bytes);
    };
    call_.stream = nghttp2_submit_request(session_.get(), nullptr, headers.data(), headers.size(), &body, nullptr);
    call_.is_open = call_.stream > 0;
}

void RpcClient::exchange() {
    std::string output;
    for (const uint8_t* frame = nullptr;;) {
        const ssize_t bytes = nghttp2_session_mem_send(session_.get(), &frame);
        if (bytes <= 0) break;
        output += text_at(frame, static_cast<size_t>(bytes));
    }
    socket_.write(output);
    if (!call_.is_open) return;
    char input[kRpcReadBytes];
    const size_t bytes = nghttp2_session_want_read(session_.get()) == 0 ? 0 : socket_.read(input);
    if (bytes == 0 || nghttp2_session_mem_recv(session_.get(), reinterpret_cast<const uint8_t*>(input), bytes) < 0)
        throw RpcError(grpc::Code::kUnavailable, "the server does not speak gRPC");
}

void RpcClient::receive(Proto* response) {
    using Found = grpc::MessageReader::Result;
    for (std::string message;; exchange()) {
        const Found found = call_.responses.next(kRpcResponseBytesMax, &message);
        if (found == Found::kMessage && response->ParseFromString(message)) return;
        if (found == Found::kTooLarge) throw RpcError(grpc::Code::kResourceExhausted, "the response is too large");
        if (found != Found::kIncomplete) throw RpcError(grpc::Code::kUnavailable, "the response is not valid gRPC");
        if (!call_.is_open) throw RpcError(static_cast<grpc::Code>(call_.status), call_.message);
    }
}

void RpcClient::await_end() {
    while (call_.is_open && call_.responses.buffered_bytes() == 0) exchange();
}

}  // namespace sandstore::etcd_import
