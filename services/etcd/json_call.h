// A call of etcd's JSON gateway. The whole body is read first, as etcd does over HTTP/1.1.
#pragma once

#include <json/value.h>

#include "services/etcd/call.h"

namespace sandstore::etcd {

class JsonCall final : public Call {
 public:
    JsonCall(Shared& gateway, HttpExchange& connection)
        : Call(gateway, connection, connection.head(), Encoding::kJson) {}

    Task<> read_request(bool is_stream) override;
    void demand_client() const override { exchange.demand_client(); }
    void set_open_ended() override { exchange.set_open_ended(); }
    void welcome() override { exchange.welcome(); }
    Task<> end_stream() override;

 private:
    bool next_request(Proto* request, size_t batch_max) override;
    Task<> write(Output kind, Payload bytes, uint64_t whole_bytes) override;
    Task<> write_error(Error error) override;
    bool is_answered() const override { return exchange.is_answered(); }

    std::string body_;                  // Until it is parsed.
    std::vector<Json::Value> objects_;  // The next one is last.
};

}  // namespace sandstore::etcd
