// A trace file (runtime/trace/trace_reader.h) as `sandstore trace print` and `stats` read it: it may come from another
// version, or from somebody who asks for help.
#include <cstdio>
#include <memory>

#include "apps/trace/trace_printer.h"
#include "runtime/trace/trace_writer.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/seals.h"

namespace sandstore {
namespace {

void try_trace(std::string_view bytes) {
    struct Close {
        void operator()(std::FILE* file) const { std::fclose(file); }
    };
    const MemoryFile file(bytes);
    for (const auto print : {print_trace, print_trace_statistics}) {
        std::string error;
        const std::unique_ptr<TurnReader> trace = TurnReader::open(file.path(), &error);
        SANDSTORE_CHECK(trace != nullptr || !error.empty(), "a refusal without a reason");
        if (trace == nullptr) return;
        const std::unique_ptr<std::FILE, Close> nowhere(std::fopen("/dev/null", "w"));
        print(*trace, {}, nowhere.get());
    }
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    try_trace(text_of(data, size));
    try_trace(seal_length_records(text_of(data, size), sizeof(kTraceMagic)));
    return 0;
}
