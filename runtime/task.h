// Work of many steps on the loop, written from top to bottom: for doors, whose requests wait for sockets and actors in
// turn. Actors themselves have no use for it, since all they wait for is a message.
//
// A Task begins when it is called and runs until it has to wait; `co_await` gives its value, or throws what it threw.
// So two that are begun before either is awaited run side by side. Destroying one ends it where it stands, with all it
// waits for. What it was given by reference must live as long as it runs. For one thread.
//
// g++ 12 miscompiles `?:`, `&&`, `||` and braced temporaries in a statement with co_await: do them before it.
#pragma once

#include <coroutine>
#include <exception>
#include <list>
#include <memory>
#include <optional>
#include <utility>

#include "runtime/task_owner.h"
#include "runtime/work_class.h"

namespace sandstore {

template <typename Value>
struct TaskResult {
    std::optional<Value> value;
    void return_value(Value given) { value.emplace(std::move(given)); }
    Value take() { return std::move(*value); }
};

template <>
struct TaskResult<void> {
    void return_void() {}
    void take() {}
};

template <typename Value = void>
class [[nodiscard]] Task {
 public:
    struct promise_type;
    using Handle = std::coroutine_handle<promise_type>;

    struct promise_type : TaskResult<Value> {
        struct End : std::suspend_always {
            std::coroutine_handle<> await_suspend(Handle ended) noexcept { return ended.promise().waiter; }
        };
        promise_type() = default;
        // The compiler passes the coroutine's arguments, beginning with the object of a member function.
        template <typename... Arguments>
        explicit promise_type(const TaskOwner& owner, const Arguments&...) : count(owner) {}

        Task get_return_object() { return Task(Handle::from_promise(*this)); }
        std::suspend_never initial_suspend() noexcept { return {}; }
        End final_suspend() noexcept {
            count.end();
            return {};
        }
        void unhandled_exception() { failure = std::current_exception(); }

        std::coroutine_handle<> waiter = std::noop_coroutine();
        std::exception_ptr failure;
        TaskOwner::Count count;
    };

    Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
    ~Task() {
        if (handle_) handle_.destroy();
    }

    bool is_done() const { return handle_.done(); }
    Value take() { return Awaiter{handle_}.await_resume(); }  // Of one that is done; once.
    auto operator co_await() const { return Awaiter{handle_}; }

 private:
    struct Awaiter {
        Handle task;
        bool await_ready() const { return task.done(); }
        void await_suspend(std::coroutine_handle<> waiter) const { task.promise().waiter = waiter; }
        Value await_resume() const {
            if (task.promise().failure) std::rethrow_exception(task.promise().failure);
            return task.promise().take();
        }
    };

    explicit Task(Handle handle) : handle_(handle) {}

    Handle handle_;
};

// What a callback will be given, to be awaited. The callback may be called at once, or when nobody waits any more.
template <typename Value>
class Awaited {
 public:
    Awaited() = default;
    Awaited(const Awaited&) = delete;
    ~Awaited() { state_->waiter = nullptr; }

    auto callback() const {
        return [state = state_](Value value) {
            state->value.emplace(std::move(value));
            const WorkClassScope scope(state->work_class);
            if (state->waiter) std::exchange(state->waiter, nullptr).resume();
        };
    }
    auto operator co_await() const { return Awaiter{state_.get()}; }

 private:
    struct State {
        std::optional<Value> value;
        std::coroutine_handle<> waiter;
        WorkClass work_class;
    };
    struct Awaiter {
        State* state;
        bool await_ready() const { return state->value.has_value(); }
        void await_suspend(std::coroutine_handle<> waiter) const {
            state->waiter = waiter;
            state->work_class = current_work_class;
        }
        Value await_resume() const { return std::move(*state->value); }
    };

    const std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Tasks that nobody waits for, and whose failure does no harm. They end with this at the latest.
class Errands {
 public:
    void add(Task<> task) {
        while (!tasks_.empty() && tasks_.front().is_done()) tasks_.pop_front();
        tasks_.push_back(std::move(task));
    }

 private:
    std::list<Task<>> tasks_;
};

}  // namespace sandstore
