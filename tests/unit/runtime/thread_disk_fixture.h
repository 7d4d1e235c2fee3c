// A ThreadDisk on a temporary directory, with its event loop.
#pragma once

#include <event2/event.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "runtime/disk/thread_disk.h"
#include "runtime/fault_points.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"

namespace sandstore::thread_disk_test {

namespace fs = std::filesystem;
using Operation = pb::DiskOperation;

// A fake dispatcher, which records the responses in the order of their arrival.
class AnswerHost final : public PortHost {
 public:
    uint64_t now_us() const override { return 1; }
    uint64_t wall_us() const override { return 1; }
    void deliver(Message) override { ADD_FAILURE() << "a disk only answers"; }
    void reply(const ReplyTo& to, LocalAddress from, Message message) override {
        EXPECT_TRUE(from.actor == pb::PORT_LOG_DISK || from.instance > 0);
        order.push_back(to.request_id);
        answers[to.request_id] = std::move(message);
    }
    void node_unreachable(std::string_view, std::string_view) override {}
    void hurry() override { hurried++; }
    Logger& logger() override { return logger_; }
    MetricsRegistry& metrics() override { return metrics_; }

    int hurried = 0;
    std::vector<uint64_t> order;
    std::map<uint64_t, Message> answers;

 private:
    Logger logger_;
    MetricsRegistry metrics_;
};

struct Outcome {
    pb::DiskReply reply;
    std::string bytes;
};

class ThreadDiskTest : public testing::Test {
 protected:
    ThreadDiskTest() {
        std::string name = (fs::temp_directory_path() / "sandstore-disk-XXXXXX").string();
        if (mkdtemp(name.data()) == nullptr) throw std::runtime_error("no temporary directory");
        root_ = name;
        data_ = root_ / "data";
        fs::create_directory(data_);
        base_ = event_base_new();
        open(1);
    }
    ~ThreadDiskTest() override {
        disk_.reset();
        event_base_free(base_);
        fs::remove_all(root_);
    }

    void open(int threads, const FaultPoints* faults = nullptr, uint64_t spin_us = 0) {
        disk_.reset();
        disk_ = std::make_unique<ThreadDisk>(base_, host_, LocalAddress{pb::PORT_LOG_DISK}, data_.string(), threads,
                                             faults, spin_us);
    }

    uint64_t send(pb::DiskRequest request, Payload payload = {}) {
        Message message = message_of(std::move(request), std::move(payload));
        message->set_request_id(next_id_);
        message->set_from_actor(pb::ACTOR_LOG);
        disk_->handle(std::move(message));
        return next_id_++;
    }
    void run_until(size_t answers) {
        while (host_.order.size() < answers) event_base_loop(base_, EVLOOP_ONCE);
    }
    Outcome execute(pb::DiskRequest request, Payload payload = {}) {
        const uint64_t id = send(std::move(request), std::move(payload));
        while (!host_.answers.contains(id)) event_base_loop(base_, EVLOOP_ONCE);
        Message& answer = host_.answers[id];
        return {answer->disk_reply(), answer.payload.to_string()};
    }

    // One operation.
    static pb::DiskRequest request(const std::function<void(Operation*)>& fill) {
        pb::DiskRequest request;
        fill(request.add_operations());
        return request;
    }
    static pb::DiskRequest write_request(std::string file, uint64_t offset, uint64_t length) {
        return request([&](Operation* operation) {
            operation->mutable_write()->set_file(std::move(file));
            operation->mutable_write()->set_offset(offset);
            operation->mutable_write()->set_length(length);
        });
    }
    static pb::DiskRequest read_request(std::string file, uint64_t offset, uint64_t length) {
        return request([&](Operation* operation) {
            operation->mutable_read()->set_file(std::move(file));
            operation->mutable_read()->set_offset(offset);
            operation->mutable_read()->set_length(length);
        });
    }
    int write(std::string file, uint64_t offset, std::string bytes) {
        const uint64_t length = bytes.size();
        return execute(write_request(std::move(file), offset, length), Payload(std::move(bytes))).reply.error();
    }
    std::string content(const std::string& file) const {
        std::ifstream in(data_ / file, std::ios::binary);
        return {std::istreambuf_iterator<char>(in), {}};
    }

    fs::path root_;
    fs::path data_;
    event_base* base_ = nullptr;
    AnswerHost host_;
    std::unique_ptr<ThreadDisk> disk_;
    uint64_t next_id_ = 1;
};

}  // namespace sandstore::thread_disk_test
