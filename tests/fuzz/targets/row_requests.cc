// What clients ask of a table's rows (messages/table.proto): as file_requests.cc has it for files.
#include "actors/range/table_state.h"
#include "tests/fuzz/client_requests.h"
#include "tests/fuzz/input.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    ServedGroup group(pb::GROUP_TABLE, std::make_unique<TableState>());
    ask_all(group, text_of(data, size));
    group.check();
    return 0;
}
