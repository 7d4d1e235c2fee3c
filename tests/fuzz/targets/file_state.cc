// A snapshot of the files (actors/root/file_state_restorer.h), from a disk or from the leader.
#include "actors/root/file_state.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/restored_state.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    try_state<FileState>(text_of(data, size), [](const FileState& state) { state.files().check_invariants(); });
    return 0;
}
