#include "net/grpc/framing.h"

#include <charconv>
#include <utility>

#include "runtime/hex.h"

namespace sandstore::grpc {

constexpr size_t kPrefixBytes = 5;

std::string message_prefix(uint32_t message_bytes) {
    return big_endian(message_bytes, kPrefixBytes);
}

std::optional<uint64_t> parse_timeout_us(std::string_view text) {
    constexpr size_t kDigitsMax = 8;
    constexpr std::pair<char, uint64_t> kUnitsUs[] = {
        {'H', 3'600'000'000}, {'M', 60'000'000}, {'S', 1'000'000}, {'m', 1000}, {'u', 1}};
    uint64_t number = 0;
    if (text.size() < 2 || text.size() > kDigitsMax + 1) return std::nullopt;
    if (std::from_chars(text.data(), &text.back(), number).ptr != &text.back()) return std::nullopt;
    for (const auto& [letter, unit_us] : kUnitsUs) {
        if (letter == text.back()) return number * unit_us;
    }
    return text.back() == 'n' ? std::optional((number + 999) / 1000) : std::nullopt;
}

void MessageReader::append(std::string_view bytes) {
    buffer_.erase(0, std::exchange(taken_, 0));
    buffer_ += bytes;
}

std::optional<size_t> MessageReader::next_length() const {
    if (buffered_bytes() < kPrefixBytes) return std::nullopt;
    return from_big_endian(std::string_view(buffer_).substr(taken_ + 1, kPrefixBytes - 1));
}

bool MessageReader::has_message() const {
    return buffered_bytes() >= kPrefixBytes + next_length().value_or(0);
}

MessageReader::Result MessageReader::next(size_t bytes_max, std::string* message) {
    const std::string_view rest = std::string_view(buffer_).substr(taken_);
    if (rest.size() < kPrefixBytes) return Result::kIncomplete;
    if (rest[0] != 0) return Result::kCompressed;
    const uint64_t length = from_big_endian(rest.substr(0, kPrefixBytes));
    if (length > bytes_max) return Result::kTooLarge;
    if (length > rest.size() - kPrefixBytes) return Result::kIncomplete;
    *message = rest.substr(kPrefixBytes, length);
    taken_ += kPrefixBytes + length;
    if (taken_ == buffer_.size()) {
        std::string().swap(buffer_);
        taken_ = 0;
    }
    return Result::kMessage;
}

}  // namespace sandstore::grpc
