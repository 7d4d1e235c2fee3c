#include "runtime/task_owner.h"

#include "runtime/check.h"

namespace sandstore {

TaskOwner::Count::Count(const TaskOwner&) {}

void TaskOwner::Count::release() {
    --owner_->tasks_;
    owner_ = nullptr;
}

TaskOwner::~TaskOwner() {
    SANDSTORE_CHECK(tasks_ == 0, tasks_, " tasks outlive their ", name_);
}

}  // namespace sandstore
