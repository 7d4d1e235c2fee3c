// The program's only copy of std::string's functions. The linker keeps the first copy of a template that it meets, and
// this file comes first. Otherwise that would be one from a library compiled for size, which copies bytes with
// `rep movsb`; that took several percent of every request's time.
#include <string>

template class std::basic_string<char>;
