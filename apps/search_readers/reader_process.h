// The child process that reads one document, which is the file on its standard input.
//
//     sandstore-reader MEMORY_BYTES FORMAT [LENGTH...]      the built-in reader for the DocumentFormat with that number
//     sandstore-reader MEMORY_BYTES /PROGRAM ARGUMENT...    Tesseract or one of Poppler's programs, which replaces it
//
// With lengths, the file holds several documents. A built-in reader writes a record for each: a byte of ReaderFlag, the
// text, and then each PDF and image that it has met. The record and each of these parts follow their length, in 8 bytes
// with the highest first.
#pragma once

#include <cstdint>

namespace sandstore {

enum ReaderFlag : uint8_t { kReaderHasCut = 1, kReaderHasSkipped = 2 };

inline constexpr int kReaderOutOfMemory = 100;  // Exit statuses.
inline constexpr int kReaderCannotStart = 127;  // The output says why, unless the dynamic linker has failed.

[[noreturn]] void run_reader_process(int argc, char** argv);

}  // namespace sandstore
