// Compares LevelDB and RocksDB in the access pattern of paged state (docs/design/paged-state.md). The build does not
// include it, because it needs librocksdb-dev:
//
//   c++ -std=c++23 -O2 bench/engines/engines.cc -lleveldb -o /tmp/leveldb
//   c++ -std=c++23 -O2 bench/engines/engines.cc -DWITH_ROCKSDB -lrocksdb -o /tmp/rocksdb
//   ulimit -n 20000; /tmp/leveldb EMPTY_FOLDER 50000000
//
// It loads the rows, and then changes random ones with no cache: each change reads a page and writes a new one, in
// synced batches. Pages that were replaced are deleted and compacted away as the page store does it.
#ifdef WITH_ROCKSDB
#include <rocksdb/db.h>
namespace engine = rocksdb;
#else
#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>
namespace engine = leveldb;
#endif

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

namespace {

constexpr size_t kRowsPerPage = 12;
constexpr size_t kPageBytes = kRowsPerPage * 240;
constexpr size_t kPagesPerBatch = (2 << 20) / kPageBytes;
constexpr size_t kPagesPerRange = (384 << 20) / kPageBytes;
constexpr size_t kReaders = 4;
constexpr double kSecondsOfChanges = 60;

void check(const engine::Status& status) {
    if (status.ok()) return;
    std::fprintf(stderr, "%s\n", status.ToString().c_str());
    std::_Exit(1);
}

double now_s() {
    return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::string key_of(uint64_t page) {
    page = __builtin_bswap64(page);
    return {reinterpret_cast<const char*>(&page), sizeof(page)};
}

#ifndef WITH_ROCKSDB
// The default maps files into memory, which makes the kernel read far ahead.
class PlainFile final : public leveldb::RandomAccessFile {
 public:
    explicit PlainFile(const std::string& name) : file_(open(name.c_str(), O_RDONLY | O_CLOEXEC)) {}
    ~PlainFile() override { close(file_); }
    leveldb::Status Read(uint64_t offset, size_t length, leveldb::Slice* result, char* scratch) const override {
        *result = {scratch, length};
        return pread(file_, scratch, length, static_cast<off_t>(offset)) < 0 ? leveldb::Status::IOError("read")
                                                                             : leveldb::Status();
    }

 private:
    int file_;
};

class EnvWithoutLog final : public leveldb::EnvWrapper {
 public:
    EnvWithoutLog() : EnvWrapper(Default()) {}
    leveldb::Status NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** file) override {
        *file = new PlainFile(name);
        return {};
    }
    leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override {
        return target()->NewWritableFile(name.ends_with(".log") ? "/dev/null" : name, file);
    }
};
#endif

struct Range {
    explicit Range(const std::string& folder) {
        engine::Options options;
        options.create_if_missing = options.paranoid_checks = true;
        options.compression = engine::kNoCompression;
        options.max_open_files = 256;
#ifndef WITH_ROCKSDB
        static EnvWithoutLog env;
        options.env = &env;
#endif
        engine::DB* opened = nullptr;
        check(engine::DB::Open(options, folder, &opened));
        db.reset(opened);
    }

    // Makes the batch durable as a table, and compacts the keys from `first` to `last`.
    void write(engine::WriteBatch* batch, const engine::Slice& first = "", const engine::Slice& last = "") const {
        engine::WriteOptions options;
#ifdef WITH_ROCKSDB
        options.disableWAL = true;
        check(db->Write(options, batch));
        check(db->Flush({}));
        if (!first.empty()) check(db->CompactRange({}, &first, &last));
#else
        check(db->Write(options, batch));
        db->CompactRange(&first, &last);
#endif
    }

    void put(const std::vector<size_t>& leaves) {
        static const std::string kPage(kPageBytes, 'x');
        engine::WriteBatch batch;
        for (const size_t leaf : leaves) {
            if (pages[leaf] != 0) is_live[pages[leaf]] = false;
            pages[leaf] = is_live.size();
            is_live.push_back(true);
            batch.Put(key_of(pages[leaf]), kPage);
        }
        write(&batch);
    }

    void collect_some() {
        const uint64_t first = collected;
        engine::WriteBatch batch;
        for (; collected < first + 2 * kPagesPerBatch; ++collected) {
            if (!is_live[collected]) batch.Delete(key_of(collected));
        }
        write(&batch, key_of(first), key_of(collected - 1));
    }

    std::unique_ptr<engine::DB> db;
    std::vector<uint64_t> pages = std::vector<uint64_t>(kPagesPerRange);  // By leaf.
    std::vector<bool> is_live = {false};                                  // By page.
    uint64_t collected = 1;
};

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) return std::fputs("usage: FOLDER ROWS\n", stderr), 2;
    const size_t rows = std::strtoull(argv[2], nullptr, 10);
    std::vector<Range> ranges;
    double began_s = now_s();
    while (ranges.size() * kPagesPerRange * kRowsPerPage < rows) {
        Range& range = ranges.emplace_back(argv[1] + ("/" + std::to_string(ranges.size())));
        for (size_t leaf = 0; leaf < kPagesPerRange;) {
            std::vector<size_t> leaves;
            while (leaves.size() < kPagesPerBatch && leaf < kPagesPerRange) leaves.push_back(leaf++);
            range.put(leaves);
        }
    }
    std::printf("load: %.0f rows/s\n", static_cast<double>(rows) / (now_s() - began_s));

    // Four threads read while another writes. In the steady state, two pages are examined for each one written.
    std::mt19937_64 random(rows);
    const size_t batches_max = ranges.size() * kPagesPerRange / kPagesPerBatch / 2;
    size_t batches = 0;
    std::future<void> writing = std::async([] {});
    double stall_s = 0;
    began_s = now_s();
    for (; batches < batches_max && now_s() - began_s < kSecondsOfChanges; ++batches) {
        Range& range = ranges[batches % ranges.size()];
        if (ranges.size() == 1) writing.wait();
        std::vector<size_t> leaves(kPagesPerBatch);
        engine::ReadOptions options;
        options.verify_checksums = true;
        options.fill_cache = false;
        for (size_t& leaf : leaves) leaf = random() % kPagesPerRange;
        std::vector<std::jthread> readers(kReaders);
        for (size_t first = 0; first < kReaders; ++first) {
            readers[first] = std::jthread([&, first] {
                std::string page;
                for (size_t at = first; at < leaves.size(); at += kReaders) {
                    check(range.db->Get(options, key_of(range.pages[leaves[at]]), &page));
                }
            });
        }
        readers.clear();
        writing.get();
        writing = std::async(std::launch::async, [&range, &stall_s, leaves] {
            const double from_s = now_s();
            range.put(leaves);
            range.collect_some();
            stall_s = std::max(stall_s, now_s() - from_s);
        });
    }
    writing.get();
    std::printf("random changes: %.0f rows/s, longest stall %.2f s\n",
                static_cast<double>(batches * kPagesPerBatch) / (now_s() - began_s), stall_s);
}
