#include "apps/search_readers/reader_process.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <new>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "apps/search_readers/confinement.h"
#include "runtime/hex.h"
#include "services/search/readers/readers.h"

namespace sandstore {
namespace {

void write_reader_output(std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t written = write(STDOUT_FILENO, bytes.data(), bytes.size());
        if (written < 0) _exit(1);
        bytes.remove_prefix(written);
    }
}

void write_record_of(search::DocumentFormat format, std::string_view document) {
    search::Reading reading;
    search::read_document(format, document, &reading);
    reading.embedded.insert(reading.embedded.begin(), std::move(reading.text));
    size_t length = 1;
    for (const std::string& part : reading.embedded) length += sizeof(uint64_t) + part.size();
    const int flags = (reading.is_cut ? kReaderHasCut : 0) | (reading.has_skipped ? kReaderHasSkipped : 0);
    write_reader_output(big_endian(length) + big_endian(flags, 1));
    for (const std::string& part : reading.embedded) {
        write_reader_output(big_endian(part.size()));
        write_reader_output(part);
    }
}

// Returns the document.
std::string_view start_reader(int argc, char** argv) {
    if (argc < 3) throw std::invalid_argument("only a node runs this program");
    limit_resources(std::stoull(argv[1]));
    if (argv[2][0] == '/') {
        confine_to_program(argv[2]);
        execv(argv[2], argv + 2);
        throw std::system_error(errno, std::generic_category(), argv[2]);
    }
    const auto size = static_cast<size_t>(lseek(STDIN_FILENO, 0, SEEK_END));
    const void* bytes = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, STDIN_FILENO, 0);
    if (bytes == MAP_FAILED) throw std::system_error(errno, std::generic_category(), "mmap");
    confine_to_descriptors();
    return {static_cast<const char*>(bytes), size};
}

}  // namespace

void run_reader_process(int argc, char** argv) {
    std::string_view document;
    try {
        document = start_reader(argc, argv);
    } catch (const std::exception& error) {
        write_reader_output(error.what());
        _exit(kReaderCannotStart);
    }
    try {
        const auto format = static_cast<search::DocumentFormat>(std::stoi(argv[2]));
        if (argc == 3) write_record_of(format, document);
        for (int next = 3; next < argc; ++next) {
            const std::string_view bytes = document.substr(0, std::stoull(argv[next]));
            write_record_of(format, bytes);
            document.remove_prefix(bytes.size());
        }
    } catch (const std::bad_alloc&) {
        _exit(kReaderOutOfMemory);
    }
    _exit(0);
}

}  // namespace sandstore
