// A snapshot of a table's rows (actors/range/table_snapshot.h), from a disk or from the leader.
#include "actors/range/table_state.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/restored_state.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    try_state<TableState>(text_of(data, size), [](const TableState&) {});
    return 0;
}
