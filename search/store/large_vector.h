// A vector for the write buffer's arrays, which grow to many megabytes and are freed at each flush. malloc would keep
// that memory in the arena of every thread that has ever indexed, so a large array gets a mapping of its own.
#pragma once

#include <cstddef>
#include <vector>

namespace sandstore::search {

void* allocate_large(size_t bytes);  // Throws std::bad_alloc.
void free_large(void* memory, size_t bytes);

template <typename T>
struct LargeAllocator {
    using value_type = T;

    LargeAllocator() = default;
    template <typename Other>
    explicit LargeAllocator(const LargeAllocator<Other>& /*other*/) {}

    T* allocate(size_t count) { return static_cast<T*>(allocate_large(count * sizeof(T))); }
    void deallocate(T* memory, size_t count) { free_large(memory, count * sizeof(T)); }
    bool operator==(const LargeAllocator&) const = default;
};

template <typename T>
using LargeVector = std::vector<T, LargeAllocator<T>>;

}  // namespace sandstore::search
