// Runs a function at the end of a scope. A coroutine needs it for cleanup, because it can be destroyed at any wait.
#pragma once

#include <utility>

namespace sandstore {

template <typename Function>
class ScopeExit {
 public:
    explicit ScopeExit(Function function) : function_(std::move(function)) {}
    ScopeExit(const ScopeExit&) = delete;
    ScopeExit& operator=(const ScopeExit&) = delete;
    ~ScopeExit() { function_(); }

 private:
    Function function_;
};

}  // namespace sandstore
