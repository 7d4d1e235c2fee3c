#include "actors/mount/directory_cookies.h"

#include "runtime/crc32c.h"

namespace sandstore {

namespace {

constexpr size_t kCookiesKeptAtRewindMax = 1'000'000;
constexpr size_t kClosedCookiesMax = 200'000;
constexpr size_t kClosedDirectoriesMin = 8;  // However large they are.

}  // namespace

void DirectoryCookies::open(uint64_t directory) {
    const auto [found, is_new] = directories_.try_emplace(directory);
    if (found->second.opens++ > 0 || is_new) return;
    closed_.erase(found->second.closed);
    closed_names_ -= found->second.names.size() + 1;
}

void DirectoryCookies::close(uint64_t directory) {
    Directory& known = directories_.at(directory);
    if (--known.opens > 0) return;
    known.closed = closed_.insert(closed_.end(), directory);
    closed_names_ += known.names.size() + 1;
    for (; closed_names_ > kClosedCookiesMax && closed_.size() > kClosedDirectoriesMin; closed_.pop_front())
        closed_names_ -= directories_.extract(closed_.front()).mapped().names.size() + 1;
}

void DirectoryCookies::rewind(uint64_t directory) {
    Directory& known = directories_.at(directory);
    if (known.opens == 1 && known.names.size() > kCookiesKeptAtRewindMax) known.names.clear();
}

uint64_t DirectoryCookies::add(uint64_t directory, const std::string& name) {
    Directory& known = directories_.at(directory);
    for (uint64_t hash = crc32c(name);; ++hash) {
        const auto found = known.names.try_emplace(hash % kCookieMax + 1, name).first;
        if (found->second == name) return found->first;
    }
}

const std::string* DirectoryCookies::find(uint64_t directory, uint64_t cookie) const {
    const Directory& known = directories_.at(directory);
    const auto found = known.names.find(cookie);
    return found == known.names.end() ? nullptr : &found->second;
}

void DirectoryCookies::save(SavedState* state) const {
    for (const auto& [directory, known] : directories_) {
        SavedState::Cookies& saved = *state->add_cookies();
        saved.set_directory(directory);
        saved.mutable_names()->insert(known.names.begin(), known.names.end());
    }
}

void DirectoryCookies::restore(const SavedState& state) {
    for (const SavedState::Cookies& saved : state.cookies()) {
        open(saved.directory());
        directories_.at(saved.directory()).names.insert(saved.names().begin(), saved.names().end());
        close(saved.directory());
    }
}

}  // namespace sandstore
