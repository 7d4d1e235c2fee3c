#include "runtime/disk/thread_disk.h"

#include <event2/event.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <map>
#include <memory>
#include <new>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "runtime/block_crcs.h"
#include "runtime/chunk_descriptors.h"
#include "runtime/descriptors.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/node_memory.h"
#include "runtime/private_files.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// "chunk-disk", and "chunk-disk-2" for the second one of --chunk-dirs.
std::string label_of(LocalAddress port) {
    const std::string_view name = actor_name(port.actor);
    return port.instance == 0 ? std::string(name) : str_cat(name, "-", port.instance);
}

uint64_t bytes_moved_by(const Message& request) {
    uint64_t bytes = request.payload.size();
    for (const pb::DiskOperation& operation : request->disk_request().operations()) bytes += operation.read().length();
    return bytes;
}

}  // namespace

ThreadDisk::ThreadDisk(event_base* base, PortHost& host, LocalAddress self, std::string data_directory, int threads,
                       const FaultPoints* faults, uint64_t spin_us, std::shared_ptr<DiskCipher> cipher)
    : ThreadDisk(
          base, host, self, threads, [this](const Message& request) { return execute(request); }, spin_us) {
    files_.emplace(data_directory, faults, std::move(cipher));
    if (self.instance > 0) files_->stay_at(data_directory);  // The node itself looks after its data directory.
    // Not the snapshots' directories, to which other ports add files too.
    if (self.actor == pb::PORT_CHUNK_DISK) files_->own_directory("chunks/");
    if (self.instance > 0) files_->keep_more_files_open(extra_chunk_files(descriptor_limit()));
    start_workers();
}

ThreadDisk::ThreadDisk(event_base* base, PortHost& host, LocalAddress self, int threads, Serve serve, uint64_t spin_us)
    : host_(host),
      self_(self),
      spin_us_(spin_us),
      threads_(threads),
      serve_(std::move(serve)),
      wake_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      queue_length_(host.metrics().gauge("sandstore_disk_queue_length", "Disk requests waiting for a worker",
                                         {{"port", label_of(self)}})),
      requests_(host.metrics().counter("sandstore_disk_requests_total", "Disk requests accepted",
                                       {{"port", label_of(self)}})),
      refused_(host.metrics().counter("sandstore_disk_refused_total",
                                      "Disk requests rejected because the queue was full",
                                      {{"port", label_of(self)}})) {
    if (!wake_.open()) throw std::runtime_error("cannot create an eventfd for disk I/O");
    const auto on_wake = [](evutil_socket_t, short, void* disk) { static_cast<ThreadDisk*>(disk)->deliver_answers(); };
    wake_event_ = event_new(base, wake_.number(), EV_READ | EV_PERSIST, on_wake, this);
    event_add(wake_event_, nullptr);
    const auto on_hand_over = [](evutil_socket_t, short, void* disk) {
        static_cast<ThreadDisk*>(disk)->wake_workers();
    };
    hand_over_event_ = event_new(base, -1, 0, on_hand_over, this);
}

void ThreadDisk::start_workers() {
    // Signals are the reactor's: workers start with all of them blocked.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    for (int i = 0; i < threads_; i++) {
        workers_.emplace_back([this] { work(); });
        pthread_setname_np(workers_.back().native_handle(), label_of(self_).substr(0, 15).c_str());
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

ThreadDisk::~ThreadDisk() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    arrived_.notify_all();
    for (std::thread& worker : workers_) worker.join();
    event_free(hand_over_event_);
    event_free(wake_event_);
}

void ThreadDisk::handle(Message message) {
    if (workers_.empty()) start_workers();
    if (files_ && message->body_case() != pb::Envelope::kDiskRequest) {
        complete({reply_to(message),
                  request_failed(pb::STATUS_INVALID_ARGUMENT, "the disk port accepts only disk requests")});
        return;
    }
    requests_.add();
    if (files_ && workers_.size() > 1 && answer_from_memory(message)) return;
    const bool is_bulk = threads_ > 1 && bytes_moved_by(message) >= kBulkRequestBytes;
    std::unique_lock lock(mutex_);
    const size_t bytes = message.payload.size();
    // The ChunkService must reach its own bound first, because it can send the writer elsewhere.
    const uint64_t chunk_share = node_memory().share(MemoryUse::kChunks);
    const uint64_t bytes_max = kQueuedBytesMax + (chunk_share == NodeMemory::kUnlimited ? 0 : chunk_share);
    const bool full = queued_ >= kQueuedRequestsMax || (queued_ > 0 && queued_bytes_ + bytes > bytes_max);
    if (!full) {
        queued_bytes_ += bytes;
        (is_bulk ? bulk_queue_ : queue_).push_back(std::move(message));
        queue_length_.set(static_cast<double>(++queued_));
        const bool wake = sleeping_ > 0;  // One that is at work looks at the queue when it is done.
        lock.unlock();
        if (!wake || handed_over_++ > 0) return;
        event_active(hand_over_event_, EV_TIMEOUT, 0);
        // A follower need not apply an entry before it writes the next one. Chunks gain more from sharing a turn.
        if (self_.actor != pb::PORT_CHUNK_DISK) host_.hurry();
        return;
    }
    lock.unlock();
    refused_.add();
    complete({reply_to(message), request_failed(pb::STATUS_RESOURCE_EXHAUSTED, "the disk request queue is full")});
}

// Two changes of threads cost more than the read. Requests may overtake each other here, as with several workers.
bool ThreadDisk::answer_from_memory(const Message& request) {
    pb::DiskReply reply;
    Payload read;
    if (!files_->execute_from_memory(request->disk_request(), &reply, &read)) return false;
    if (read.size() >= kCrcBlockBytes) read = with_block_crcs(read);
    from_memory_.push_back({reply_to(request), message_of(std::move(reply), std::move(read))});
    if (from_memory_.size() > 1) return true;
    event_active(hand_over_event_, EV_TIMEOUT, 0);
    host_.hurry();
    return true;
}

void ThreadDisk::wake_workers() {
    for (; handed_over_ > 0; handed_over_--) arrived_.notify_one();
    for (Answer& answer : std::exchange(from_memory_, {})) host_.reply(answer.to, self_, std::move(answer.message));
}

// Until there is a request, or the disk stops. Nobody needs to wake a worker that looks by itself.
void ThreadDisk::wait_for_request(Spin* spin, std::unique_lock<std::mutex>* lock) {
    if (spin_us_ > 0) {
        lock->unlock();
        spin->wait([this] { return queued_.load(std::memory_order_relaxed) > 0; });
        lock->lock();
        if (next_queue() != nullptr) return;
    }
    sleeping_++;
    arrived_.wait(*lock, [this] { return stopping_ || next_queue() != nullptr; });
    sleeping_--;
    spin->slept();
}

// A worker's life.
void ThreadDisk::work() {
    Spin spin(spin_us_);
    std::unique_lock lock(mutex_);
    while (true) {
        if (next_queue() == nullptr && !stopping_) wait_for_request(&spin, &lock);
        std::deque<Message>* queue = next_queue();
        if (queue == nullptr) {
            if (stopping_) return;  // Any bulk requests are left to the workers that are running others.
            continue;
        }
        const int bulk = queue == &bulk_queue_ ? 1 : 0;
        Message request = std::move(queue->front());
        queue->pop_front();
        queued_--;
        queued_bytes_ -= request.payload.size();
        bulk_running_ += bulk;
        lock.unlock();

        complete({reply_to(request), serve_(request)});
        lock.lock();
        bulk_running_ -= bulk;
    }
}

// Null: no request may start now.
std::deque<Message>* ThreadDisk::next_queue() {
    if (!bulk_queue_.empty() && bulk_running_ < (queue_.empty() ? threads_ - 1 : 1)) return &bulk_queue_;
    return queue_.empty() ? nullptr : &queue_;
}

Message ThreadDisk::execute(const Message& request) {
    Payload read;
    pb::DiskReply reply;
    try {
        reply = files_->execute(request->disk_request(), request.payload, &read);
        if (self_.actor == pb::PORT_CHUNK_DISK) read = with_block_crcs(read);
    } catch (const std::bad_alloc&) {
        reply.set_error(ENOMEM);
    }
    if (threads_ == 1) {
        const auto& operations = request->disk_request().operations();
        if (std::ranges::any_of(operations, &pb::DiskOperation::has_sync)) syncs_.note(reply.elapsed_us());
        if (reply.total_bytes() != 0) reply.set_sync_us(syncs_.fastest_us());
    }
    return message_of(std::move(reply), std::move(read));
}

void ThreadDisk::complete(Answer answer) {
    bool first;
    {
        const std::lock_guard lock(mutex_);
        first = answers_.empty();
        answers_.push_back(std::move(answer));
    }
    if (!first) return;  // The reactor has been told, and takes all it finds.
    const uint64_t one = 1;
    ssize_t written;
    do {
        written = write(wake_.number(), &one, sizeof(one));
    } while (written < 0 && errno == EINTR);
}

void ThreadDisk::deliver_answers() {
    uint64_t count;
    [[maybe_unused]] const ssize_t taken = read(wake_.number(), &count, sizeof(count));
    std::vector<Answer> answers;
    {
        const std::lock_guard lock(mutex_);
        answers.swap(answers_);
        queue_length_.set(static_cast<double>(queued_));
    }
    for (Answer& answer : answers) host_.reply(answer.to, self_, std::move(answer.message));
}

namespace {

// What a process has locked, by the directory's name. Never closed: the locks end with the process.
std::map<std::string, int>& locked_files() {
    static std::map<std::string, int> files;
    return files;
}

}  // namespace

std::optional<std::string> lock_directory(const std::string& directory) {
    const std::error_code problem = create_private_directory(directory);
    if (problem) return str_cat("cannot create the data directory ", directory, ": ", problem.message());
    int error = 0;
    std::optional<std::string> refusal = lock_disk_directory(directory, &error);
    if (error == EWOULDBLOCK) return str_cat("data directory ", directory, " is in use by another sandstore process");
    return refusal;
}

std::optional<std::string> lock_disk_directory(const std::string& directory, int* error) {
    const std::string path = str_cat(directory, "/LOCK");
    const int file = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, kOwnerOnlyFileMode);
    *error = file < 0 ? errno : 0;
    if (file < 0) return str_cat("cannot open ", path, ": ", std::generic_category().message(*error));
    if (flock(file, LOCK_EX | LOCK_NB) == 0) {
        locked_files()[directory] = file;
        restrict_data_directory_to_owner(directory);
        return std::nullopt;
    }
    *error = errno;
    close(file);
    if (*error == EWOULDBLOCK) return str_cat(directory, " is in use by another sandstore process");
    return str_cat("cannot lock ", path, ": ", std::generic_category().message(*error));
}

void unlock_directory(const std::string& directory) {
    if (const auto locked = locked_files().extract(directory)) close(locked.mapped());
}

bool is_locked_directory(const std::string& directory) {
    const auto locked = locked_files().find(directory);
    if (locked == locked_files().end()) return false;
    struct stat ours {};
    struct stat there {};
    return fstat(locked->second, &ours) == 0 && stat(str_cat(directory, "/LOCK").c_str(), &there) == 0 &&
           ours.st_dev == there.st_dev && ours.st_ino == there.st_ino;
}

}  // namespace sandstore
