#include "apps/backup/damage_notes.h"

#include <cerrno>
#include <cstring>
#include <random>
#include <sstream>
#include <stdexcept>
#include <utility>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kDamageNoteSuffix = ".damage";
constexpr uint64_t kDamageNoteBytesMax = uint64_t{256} << 20;

}  // namespace

void require_success(int error, const BackupStorage& storage, const std::string& name) {
    if (error != 0) throw std::runtime_error(str_cat(storage.address_of(name), ": ", strerror(error)));
}

std::string random_file_name(std::string_view folder, std::string_view suffix) {
    std::random_device random;
    return str_cat(folder, str_format("/%08x%08x%08x%08x", random(), random(), random(), random()), suffix);
}

void DamageNotes::load(const std::string& name) {
    BackupStorage::Range note;
    if (!name.ends_with(kDamageNoteSuffix)) return;
    const int error = storage_.read(name, 0, kDamageNoteBytesMax, &note);
    if (error != 0 && error != ENOENT) unreadable_notes_.push_back(name);
    if (error != 0) return;
    notes_.push_back(name);
    std::istringstream lines(note.bytes);
    for (std::string file; std::getline(lines, file);) files_.insert(file);
}

void DamageNotes::forget_unreadable_notes() {
    is_changed_ |= is_incomplete();
    for (std::string& name : std::exchange(unreadable_notes_, {})) notes_.push_back(std::move(name));
}

void DamageNotes::append() {
    if (!has_unsaved()) return;
    std::string text;
    for (const std::string& file : files_) str_append(&text, file, "\n");
    const std::string name = random_file_name("backups", kDamageNoteSuffix);
    require_success(storage_.write_note(name, text), storage_, name);
    is_changed_ = false;
}

void DamageNotes::replace() {
    if (!is_changed_) return;
    append();
    for (const std::string& name : std::exchange(notes_, {})) require_success(storage_.remove(name), storage_, name);
}

}  // namespace sandstore
