#include "net/grpc/server.h"

#include "net/grpc/connection.h"

namespace sandstore::grpc {

Task<> Server::serve(HttpExchange& exchange, int socket, Channel& channel, std::string input) {
    exchange.detect_dead_client();
    const Awaited<bool> ended;
    Connection connection(*this, exchange, socket, channel, ended.callback());
    connection.receive(std::exchange(input, {}));
    co_await ended;
}

void Server::drain() {
    for (Connection* connection : connections_) connection->go_away();
}

}  // namespace sandstore::grpc
