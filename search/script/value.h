// The types and values of Painless, and the casts between them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore::search::painless {

// The numeric types are in the order of widening.
enum class Type : uint8_t {
    kNull,
    kBoolean,
    kByte,
    kShort,
    kChar,
    kInt,
    kLong,
    kFloat,
    kDouble,
    kString,
    kStringBuilder,
    kList,
    kSet,
    kCollection,
    kMap,
    kEntry,
    kIntArray,
    kLongArray,
    kFloatArray,
    kDoubleArray,
    kStringArray,
    kDefArray,
    kDate,
    kInstant,
    kDayOfWeek,
    kDocument,   // The variable `doc`.
    kDocValues,  // A list: the values of one field of `doc`.
    kException,
    kLambda,
    kBigNumber,  // A JSON number beyond the range of long and double. A script can only move it.
    // No value has the following types. They are those of variables and expressions.
    kNumber,
    kObject,
    kDef,
    kVoid,
};

constexpr bool is_primitive(Type type) {
    return type >= Type::kBoolean && type <= Type::kDouble;
}
constexpr bool is_numeric(Type type) {
    return type >= Type::kByte && type <= Type::kDouble;
}
constexpr bool is_integral(Type type) {
    return type >= Type::kByte && type <= Type::kLong;
}
constexpr bool is_array(Type type) {
    return type >= Type::kIntArray && type <= Type::kDefArray;
}
std::string_view type_name(Type type);
Type element_type(Type array);
bool is_subtype(Type type, Type of);  // A primitive type counts as its boxed form.
bool widens(Type from, Type to);      // Whether Java converts one numeric type to the other without a cast.

struct Node;
struct Object;

// Cheap to copy. A Machine owns the objects.
struct Value {
    static Value of_integer(Type type, int64_t integer) {
        Value value;
        value.type = type;
        value.integer = integer;
        return value;
    }
    static Value of_real(Type type, double real) {
        Value value;
        value.type = type;
        value.real = real;
        return value;
    }
    static Value of_object(Type type, Object* object) {
        Value value;
        value.type = type;
        value.object = object;
        return value;
    }
    static Value of_bool(bool truth) { return of_integer(Type::kBoolean, truth ? 1 : 0); }
    static Value of_int(int64_t number) { return of_integer(Type::kInt, static_cast<int32_t>(number)); }
    static Value of_long(int64_t number) { return of_integer(Type::kLong, number); }
    static Value of_float(float number) { return of_real(Type::kFloat, number); }
    static Value of_double(double number) { return of_real(Type::kDouble, number); }
    static Value default_of(Type type);  // Zero, false or null.

    bool is_null() const { return type == Type::kNull; }

    Type type = Type::kNull;
    int32_t nanos = 0;  // Of a date or an instant, within its millisecond.
    union {
        int64_t integer = 0;  // Booleans, integral types, days of the week, and dates and instants in milliseconds.
        double real;          // A float is stored exactly.
        Object* object;
        const Node* lambda;
    };
};

// Java's cast from one numeric type to another.
Value convert_number(Value number, Type to);

// The content of a HashMap, LinkedHashMap or HashSet.
struct HashTable {
    struct Entry {
        Value key;
        Value value;
        int32_t hash = 0;
        bool is_live = true;
    };

    std::vector<Entry> entries;  // In the order of insertion. Removed ones stay, so positions are stable.
    std::multimap<int32_t, uint32_t> positions;  // Of the live entries, by hash. Chosen keys cannot slow a tree down.
    size_t capacity = 16;                        // That of Java's table, which decides the order.
    bool keeps_order = false;                    // A LinkedHashMap.
};

struct Object {
    enum class View : uint8_t { kKeys, kValues, kEntries };

    std::u16string text;       // Of strings, builders, big numbers and exceptions.
    std::vector<Value> items;  // Of lists and arrays.
    std::unique_ptr<HashTable> table;
    Object* owner = nullptr;  // The map of an entry or a view.
    std::string_view exception_class;
    uint32_t position = 0;  // Of an entry in its map.
    uint32_t changes = 0;   // Of the size, to detect changes during a loop.
    View view = View::kKeys;
    bool is_read_only = false;
};

std::u16string to_utf16(std::string_view text);
// Returns false if `text` has half of a surrogate pair, which becomes '?'.
bool append_utf8(std::u16string_view text, std::string* out);

}  // namespace sandstore::search::painless
