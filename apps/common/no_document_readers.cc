// The linker takes this file only for a program without apps/modules/document_readers.cc.
#include "apps/common/document_readers.h"

namespace sandstore {

const DocumentReaders* document_readers() {
    return nullptr;
}

}  // namespace sandstore
