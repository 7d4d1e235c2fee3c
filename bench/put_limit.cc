// The limit for S3 PUTs on this machine: the least work that hashes, sends and syncs their bytes on three nodes.
//
//   put_limit DIRECTORY replicas|coded OBJECT_BYTES SECONDS
//
// A client sends objects over loopback TCP to a gateway, which computes their MD5 and CRC and passes them, or the
// fragments of a 2+1 stripe, to two peers. All three append with direct I/O and sync. Two such pipelines each move
// eight objects at a time, which makes the 16 clients of bench/s3 with ideal batching. There is no HTTP, signature,
// metadata or consensus. Prints one line of JSON.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <exception>
#include <future>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/disk/disk_files.h"
#include "runtime/disk/disk_io.h"
#include "services/s3/protocol/md5.h"

namespace sandstore {
namespace {

constexpr size_t kBatchObjects = s3::Md5::kLanes;
constexpr size_t kLimitPageBytes = 4096;
using Steady = std::chrono::steady_clock;

struct Workload {
    std::string directory;
    bool is_coded = false;
    size_t object_bytes = 0;
    Steady::time_point end;

    size_t batch_bytes() const { return kBatchObjects * object_bytes; }
    size_t stored_bytes() const { return batch_bytes() / (is_coded ? 2 : 1); }  // Of a batch, on each node.
};

struct AlignedBytes {
    explicit AlignedBytes(size_t size)
        : owner(static_cast<char*>(std::aligned_alloc(kLimitPageBytes, size)), std::free), bytes(owner.get(), size) {
        std::memset(owner.get(), 'x', size);
    }
    std::unique_ptr<char, void (*)(void*)> owner;
    std::span<char> bytes;
};

struct Loopback {
    Loopback() {
        const FileDescriptor listener(socket(AF_INET, SOCK_STREAM, 0));
        SANDSTORE_CHECK(listener.number() >= 0 && sender.number() >= 0, "errno=", errno);
        sockaddr_in address{.sin_family = AF_INET, .sin_port = 0, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
        auto* generic = reinterpret_cast<sockaddr*>(&address);
        socklen_t size = sizeof(address);
        const bool is_connected = bind(listener.number(), generic, size) == 0 && listen(listener.number(), 1) == 0 &&
                                  getsockname(listener.number(), generic, &size) == 0 &&
                                  connect(sender.number(), generic, size) == 0;
        SANDSTORE_CHECK(is_connected, "errno=", errno);
        receiver = FileDescriptor(accept(listener.number(), nullptr, nullptr));
        const int on = 1;
        for (const int end : {sender.number(), receiver.number()})
            setsockopt(end, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    }
    FileDescriptor sender{socket(AF_INET, SOCK_STREAM, 0)};
    FileDescriptor receiver;
};

void send_all(const FileDescriptor& socket, std::span<const char> bytes) {
    const ssize_t sent = send(socket.number(), bytes.data(), bytes.size(), 0);
    SANDSTORE_CHECK(sent == std::ssize(bytes), "errno=", errno);
}

// False when the other end has closed.
bool receive_all(const FileDescriptor& socket, std::span<char> bytes) {
    return recv(socket.number(), bytes.data(), bytes.size(), MSG_WAITALL) == std::ssize(bytes);
}

// A file without a name, which disappears with the program.
class AppendedFile {
 public:
    explicit AppendedFile(const std::string& directory)
        : file_(open(directory.c_str(), O_TMPFILE | O_WRONLY, S_IRUSR | S_IWUSR)) {
        SANDSTORE_CHECK(file_.open(), "cannot create a file in ", directory, ": errno=", errno);
        fcntl(file_.number(), F_SETFL, O_DIRECT);  // Where the file system has it.
    }
    void store(std::span<const char> bytes) {
        crc_ = crc32c({bytes.data(), bytes.size()}, crc_);
        const bool is_stored =
            write_all(file_.number(), bytes.data(), bytes.size(), end_) == 0 && fdatasync(file_.number()) == 0;
        SANDSTORE_CHECK(is_stored, "errno=", errno);
        end_ += bytes.size();
    }

 private:
    FileDescriptor file_;
    uint64_t end_ = 0;
    uint32_t crc_ = 0;
};

void run_peer(const Workload& work, const FileDescriptor& gateway) {
    AppendedFile file(work.directory);
    const AlignedBytes batch(work.stored_bytes());
    while (receive_all(gateway, batch.bytes)) {
        file.store(batch.bytes);
        send_all(gateway, batch.bytes.first(1));
    }
}

void hash_batch(const Workload& work, std::string_view batch) {
    std::array<s3::Md5, kBatchObjects> hashes;
    std::deque<s3::Md5::Offer> offers;
    for (size_t i = 0; i < kBatchObjects; ++i)
        offers.emplace_back(&hashes[i], batch.substr(i * work.object_bytes, work.object_bytes));
    for (s3::Md5::Offer& offer : offers) offer.take();
    for (s3::Md5& hash : hashes) hash.finish();
}

void run_gateway(const Workload& work, const FileDescriptor& client) {
    const std::array<Loopback, 2> peers;
    const std::jthread first([&] { run_peer(work, peers[0].receiver); });
    const std::jthread second([&] { run_peer(work, peers[1].receiver); });
    AppendedFile file(work.directory);
    const AlignedBytes batch(work.batch_bytes());
    const std::span<char> front = batch.bytes.first(work.stored_bytes());
    const std::span<char> back = batch.bytes.last(work.stored_bytes());
    std::vector<char> parity(front.size());
    while (receive_all(client, batch.bytes)) {
        send_all(peers[0].sender, back);
        for (size_t at = 0; work.is_coded && at < parity.size(); at += 16) {
            char __attribute__((vector_size(16))) one, other;
            std::memcpy(&one, &front[at], sizeof(one));
            std::memcpy(&other, &back[at], sizeof(other));
            one ^= other;
            std::memcpy(&parity[at], &one, sizeof(one));
        }
        send_all(peers[1].sender, work.is_coded ? std::span(parity) : back);
        hash_batch(work, {batch.bytes.data(), batch.bytes.size()});
        file.store(front);
        for (const Loopback& peer : peers) receive_all(peer.sender, front.first(1));
        send_all(client, front.first(1));
    }
    for (const Loopback& peer : peers) shutdown(peer.sender.number(), SHUT_WR);
}

// Returns the number of objects stored.
uint64_t run_client(const Workload& work) {
    const Loopback link;
    const std::jthread gateway([&] { run_gateway(work, link.receiver); });
    const AlignedBytes object(work.object_bytes);
    uint64_t objects = 0;
    do {
        for (size_t i = 0; i < kBatchObjects; ++i, ++objects) send_all(link.sender, object.bytes);
        receive_all(link.sender, object.bytes.first(1));
    } while (Steady::now() < work.end);
    shutdown(link.sender.number(), SHUT_WR);
    return objects;
}

}  // namespace
}  // namespace sandstore

int main(int argc, char** argv) try {
    using sandstore::Steady;
    const std::vector<std::string> words(argv, argv + argc);
    const size_t object_bytes = argc == 5 ? std::stoul(words[3]) : 0;
    if (object_bytes == 0 || object_bytes % sandstore::kLimitPageBytes != 0 ||
        (words[2] != "replicas" && words[2] != "coded")) {
        std::fputs("usage: put_limit DIRECTORY replicas|coded OBJECT_BYTES SECONDS (bytes: a multiple of 4096)\n",
                   stderr);
        return 2;
    }
    const Steady::time_point start = Steady::now();
    const sandstore::Workload work{words[1], words[2] == "coded", object_bytes,
                                   start + std::chrono::seconds(std::stoul(words[4]))};
    std::future<uint64_t> other = std::async(std::launch::async, sandstore::run_client, work);
    const uint64_t own = sandstore::run_client(work);
    const auto objects = static_cast<double>(own + other.get());
    std::printf("{\"per_s\":%.1f,\"cpu_us\":%.0f}\n",
                objects / std::chrono::duration<double>(Steady::now() - start).count(),
                static_cast<double>(std::clock()) * 1e6 / CLOCKS_PER_SEC / objects);
} catch (const std::exception& problem) {
    std::fprintf(stderr, "put_limit: %s\n", problem.what());
    return 1;
}
