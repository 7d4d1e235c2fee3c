// Who loses their connection. What is said on one, tests/s3/protocol_test.py tries.
#include "net/http_stream/http_door.h"

#include <gtest/gtest.h>

#include "tests/unit/net/net_kit.h"

namespace sandstore {
namespace {

// Answers with the body. Requests for /known are welcome.
struct Echo {
    explicit Echo(HttpDoor::Options options) : door(loop.base(), host, options, std::bind_front(&Echo::serve, this)) {
        EXPECT_EQ(door.listener().listen("127.0.0.1:0"), "");
    }
    Task<> serve(HttpExchange& exchange) {
        ++begun;
        if (exchange.head().target == "/known") exchange.welcome();
        const std::string body = co_await exchange.read();
        co_await exchange.answer(200, "", body.size(), Payload(body));
    }
    void begin(RawSocket& client, std::string_view target) {
        client.send(str_cat("PUT ", target, " HTTP/1.1\r\nConnection: close\r\nContent-Length: 1\r\n\r\n"));
        EXPECT_TRUE(loop.until([this, before = begun] { return begun > before; }));
    }
    bool ends(RawSocket& client) {
        return loop.until([&client] { return client.closed(); });
    }

    TestLoop loop;
    FakeHost host;
    int begun = 0;
    HttpDoor door;
};

TEST(HttpDoor, a_head_or_a_body_that_stands_still_ends_the_connection) {
    Echo echo({.patience_us = 20'000});
    for (const char* said : {"PUT /known HT", "PUT /known HTTP/1.1\r\nContent-Length: 1\r\n\r\n"}) {
        RawSocket client(echo.door.listener().port());
        client.send(said);
        EXPECT_TRUE(echo.ends(client));
        EXPECT_EQ(client.received(), "");
    }
}

TEST(HttpDoor, a_stranger_makes_room_and_who_is_welcome_does_not) {
    Echo echo({.connections_max = 1});
    RawSocket stranger(echo.door.listener().port());
    echo.begin(stranger, "/");
    RawSocket known(echo.door.listener().port());
    echo.begin(known, "/known");
    EXPECT_TRUE(echo.ends(stranger));
    RawSocket late(echo.door.listener().port());
    EXPECT_TRUE(echo.ends(late));
    known.send("!");
    EXPECT_TRUE(echo.ends(known));
    EXPECT_TRUE(known.received().ends_with("\r\n\r\n!")) << known.received();
}

}  // namespace
}  // namespace sandstore
