#include "search/store/large_vector.h"

#include <sys/mman.h>

#include <new>

namespace sandstore::search {

namespace {

constexpr size_t kMappedBytesMin = size_t{1} << 20;

}  // namespace

void* allocate_large(size_t bytes) {
    if (bytes < kMappedBytesMin) return ::operator new(bytes);
    void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) throw std::bad_alloc();
    madvise(memory, bytes, MADV_HUGEPAGE);  // Saves page faults and TLB misses, where the kernel offers it.
    return memory;
}

void free_large(void* memory, size_t bytes) {
    if (bytes < kMappedBytesMin) return ::operator delete(memory);
    munmap(memory, bytes);
}

}  // namespace sandstore::search
