#include "net/grpc/server.h"

#include "net/grpc/connection.h"

namespace sandstore::grpc {

Task<> Server::serve(HttpConnection& exchange, int socket, Channel& channel, std::string input) {
    exchange.detect_dead_client();
    const Awaited<bool> ended;
    Connection connection(*this, exchange, socket, channel, ended.callback());
    connection.receive(std::exchange(input, {}));
    if (is_draining_) connection.go_away();
    co_await ended;
}

void Server::drain() {
    is_draining_ = true;
    for (Connection* connection : connections_) connection->go_away();
}

}  // namespace sandstore::grpc
