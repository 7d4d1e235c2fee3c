// The methods and constants that scripts can use. These tables are all that a script can reach beyond its inputs.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "search/script/machine.h"

namespace sandstore::search::painless {

inline constexpr size_t kParametersMax = 6;

// The receiver is not null, and the arguments have the types of the method's parameters or are null.
struct Invocation {
    int64_t integer(size_t at) const { return arguments[at].integer; }
    double real(size_t at) const { return arguments[at].real; }
    const std::u16string& string(size_t at) const { return machine.string_of(arguments[at]); }
    const std::u16string& text() const { return self.object->text; }
    std::vector<Value>& items() const { return self.object->items; }

    Machine& machine;
    Value self;
    Arguments arguments;
};

// As in Painless, methods of one type differ in their name or in the number of their parameters.
struct Method {
    Type receiver;  // kVoid for a static method, whose name includes its class.
    std::string_view name;
    std::vector<Type> parameters;
    Type result;
    Value (*run)(const Invocation&);
};

std::vector<const Method*> find_methods(std::string_view name, size_t parameter_count);
const Method* select_method(std::span<const Method* const> methods, Type receiver);  // Null if none applies.
Value find_constant(std::string_view name);  // Such as "Math.PI". Null if there is none.

// Each of these is in the file of its name. A subtype's method comes before that of the type that it overrides.
std::vector<Method> string_methods();
std::vector<Method> collection_methods();
std::vector<Method> number_methods();
std::vector<Method> search_methods();

size_t checked_index(int64_t index, size_t size);  // Throws unless it is below `size`.
void require_doc_value(Value values);              // Throws if the document has none.

}  // namespace sandstore::search::painless
