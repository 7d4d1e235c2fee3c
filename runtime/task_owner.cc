#include "runtime/task_owner.h"

#include "runtime/check.h"

namespace sandstore {

TaskOwner::Count::Count(const TaskOwner& owner) : owner_(&owner) {
    ++owner_->tasks_;
}

void TaskOwner::Count::release() {
    --owner_->tasks_;
    owner_ = nullptr;
}

// A failed check throws, and so ends the process here.
TaskOwner::~TaskOwner() {
    SANDSTORE_CHECK(tasks_ == 0, tasks_, " tasks outlive their ", name_);
}

}  // namespace sandstore
