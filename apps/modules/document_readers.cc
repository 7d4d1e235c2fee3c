// SEARCH=on with TOOLS=all: attached indices read documents without a server.
#include "apps/common/document_readers.h"

#include "apps/search_readers/local_extractor.h"
#include "apps/search_readers/reader_process.h"

namespace sandstore {

const DocumentReaders* document_readers() {
    static constexpr DocumentReaders kReaders = {make_local_extractor, make_ocr_extractor, run_reader_process};
    return &kReaders;
}

}  // namespace sandstore
