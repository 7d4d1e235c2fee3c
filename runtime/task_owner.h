// A base class for objects that must outlive their tasks, as Seastar's gate is. A Task counts for the object from its
// start until it finishes or is destroyed, if its coroutine is a member function of the object, or takes the object as
// its first parameter. Destroying the object while a task counts stops the process, because resuming or destroying
// that task would use freed memory. For one thread, like the tasks.
#pragma once

#include <cstddef>

namespace sandstore {

class TaskOwner {
 public:
    // Counts one task, until end() or its own destruction.
    class Count {
     public:
        Count() = default;
        explicit Count(const TaskOwner& owner);
        Count(const Count&) = delete;
        Count& operator=(const Count&) = delete;
        ~Count() { end(); }

        void end() {
            if (owner_ != nullptr) release();
        }

     private:
        void release();

        const TaskOwner* owner_ = nullptr;
    };

    size_t unfinished_tasks() const { return tasks_; }

 protected:
    explicit TaskOwner(const char* name) : name_(name) {}      // A literal, which names the class in the message.
    TaskOwner(const TaskOwner& other) : name_(other.name_) {}  // The tasks stay with the original.
    TaskOwner& operator=(const TaskOwner&) = delete;
    // It runs after the destructors of the derived class's members, so tasks that those own have ended.
    ~TaskOwner();

 private:
    const char* name_;
    mutable size_t tasks_ = 0;
};

}  // namespace sandstore
