// fuzz_test: all targets in one program of the ordinary build, without clang. It runs every input of the corpus, and
// then a fixed number of changed ones, the same each time. Looking for new inputs is `make fuzz`.
//
//     fuzz_test                           everything
//     fuzz_test --changed=100000 TARGET   more changed inputs, of one target
//     fuzz_test TARGET FILE...            these inputs, as they are
#include "tests/fuzz/replay.h"

#include <google/protobuf/stubs/logging.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/kit/source_path.h"

namespace sandstore {
namespace {

constexpr uint64_t kChangedInputs = 300;  // Of each target, unless told otherwise.
constexpr size_t kInputBytesMax = 64 << 10;

std::string running;  // What a signal handler is to tell.

void tell_crash(int signal) {
    const ssize_t ignored = ::write(STDERR_FILENO, running.data(), running.size());
    static_cast<void>(ignored);
    std::signal(signal, SIG_DFL);
    std::raise(signal);
}

std::string read_file(const std::filesystem::path& path) {
    std::ifstream file(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
}

// False: it failed, which has been told.
bool run(const ReplayedTarget& target, const std::string& input, const std::string& what) {
    running = str_cat("fuzz_test: crash in target ", target.name, ", ", what, "\n");
    try {
        target.run(reinterpret_cast<const uint8_t*>(input.data()), input.size());
        return true;
    } catch (const std::exception& thrown) {
        const std::string file = str_cat("fuzz-", target.name, ".input");
        std::ofstream(file, std::ios::binary) << input;
        std::fprintf(stderr, "%s  %s\n  the input is in %s\n", running.c_str(), thrown.what(), file.c_str());
        return false;
    }
}

// One to four changes, each of a few bytes.
std::string changed(std::string input, const std::string& other, RandomStream& chance) {
    for (uint64_t changes = 1 + chance.below(4); changes > 0; changes--) {
        const size_t at = chance.below(input.size() + 1);
        const size_t length = std::min<size_t>(1 + chance.below(chance.below(2) == 0 ? 4 : 64), input.size() - at);
        switch (chance.below(5)) {
            case 0:
                input.erase(at, length);
                break;
            case 1:
                input.insert(at, input.substr(at, length));
                break;
            case 2:
                input.insert(at, other.substr(chance.below(other.size() + 1), 1 + chance.below(64)));
                break;
            case 3:
                std::fill_n(input.begin() + static_cast<long>(at), length, chance.below(2) == 0 ? '\0' : '\xff');
                break;
            default:
                if (length > 0) input[at] = static_cast<char>(input[at] ^ (1 << chance.below(8)));
        }
    }
    input.resize(std::min(input.size(), kInputBytesMax));
    return input;
}

bool run_corpus(const ReplayedTarget& target, const std::filesystem::path& folder, uint64_t changes) {
    std::vector<std::filesystem::path> files;
    for (const auto& file : std::filesystem::directory_iterator(folder)) files.push_back(file.path());
    std::sort(files.begin(), files.end());  // The order of a directory is anybody's guess.
    std::vector<std::string> inputs = {""};
    for (const std::filesystem::path& file : files) {
        inputs.push_back(read_file(file));
        if (!run(target, inputs.back(), file.string())) return false;
    }
    RandomStream chance(1, 1);
    for (uint64_t i = 0; i < changes; i++) {
        const std::string& other = inputs[chance.below(inputs.size())];
        const std::string input = changed(inputs[i % inputs.size()], other, chance);
        if (!run(target, input, str_cat("changed input ", i))) return false;
    }
    std::printf("%-16s %zu inputs of the corpus, %llu changed ones\n", target.name, files.size(),
                static_cast<unsigned long long>(changes));
    return !files.empty();
}

// With files: these and nothing else.
bool replay(const ReplayedTarget& target, const std::vector<std::string>& files, uint64_t changes) {
    const auto corpus = std::filesystem::path(source_directory()) / "tests/fuzz/corpus";
    if (files.empty()) return run_corpus(target, corpus / target.name, changes);
    return std::ranges::all_of(files, [&](const std::string& file) { return run(target, read_file(file), file); });
}

int run_all(std::vector<std::string> arguments) {
    constexpr std::string_view kChanged = "--changed=";
    uint64_t changes = kChangedInputs;
    if (!arguments.empty() && arguments[0].starts_with(kChanged)) {
        changes = std::strtoull(arguments[0].c_str() + kChanged.size(), nullptr, 10);
        arguments.erase(arguments.begin());
    }
    const std::string wanted = arguments.empty() ? "" : arguments[0];
    const std::vector<std::string> files(arguments.begin() + (arguments.empty() ? 0 : 1), arguments.end());
    google::protobuf::SetLogHandler(nullptr);  // It has much to say about what cannot be parsed.
    for (const int signal : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT}) std::signal(signal, tell_crash);
    bool good = true;
    bool found = false;
    for (const ReplayedTarget& target : replayed_targets()) {
        if (!wanted.empty() && wanted != target.name) continue;
        found = true;
        good = replay(target, files, changes) && good;
    }
    if (!found) std::fprintf(stderr, "fuzz_test: there is no target \"%s\"\n", wanted.c_str());
    return good && found ? 0 : 1;
}

}  // namespace
}  // namespace sandstore

int main(int argc, char** argv) {
    return sandstore::run_all({argv + 1, argv + argc});
}
