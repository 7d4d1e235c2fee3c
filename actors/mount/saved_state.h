// Conversions for save() and restore(), with which the parts of a Mount pass their fields to another process.
// save() requires that MountHandover has no obstacle, and restore() a part that is still unused.
#pragma once

#include "actors/mount/open_file.h"
#include "messages/handover.pb.h"

namespace sandstore {

using SavedState = pb::handover::MountState;

inline void save_value(const EntryName& name, SavedState::Name* saved) {
    saved->set_directory(name.first);
    saved->set_name(name.second);
}

inline EntryName restored(const SavedState::Name& saved) {
    return {saved.directory(), saved.name()};
}

inline void save_value(const WritebackError& error, SavedState::Error* saved) {
    *saved->mutable_status() = error.status;
    saved->set_count(error.count);
    saved->set_is_synced(error.is_synced);
    saved->set_is_reported(error.is_reported);
}

inline WritebackError restored(const SavedState::Error& saved) {
    return {saved.status(), saved.count(), saved.is_synced(), saved.is_reported()};
}

inline void save_value(const LastPage& page, SavedState::Page* saved) {
    saved->set_offset(page.end() - page.bytes().size());
    saved->set_content(page.bytes());
}

inline LastPage restored(const SavedState::Page& saved) {
    return {saved.offset(), saved.content()};
}

}  // namespace sandstore
