// Java's operators on values whose types are known only at run time. Functions throw Failure.
#pragma once

#include "search/script/machine.h"

namespace sandstore::search::painless {

// The order matters: see the predicates below.
enum class Operator : uint8_t {
    kNone,
    kConcatenate,  // `+`, where one side is declared as a String.
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kBitAnd,
    kBitOr,
    kXor,
    kShiftLeft,
    kShiftRight,
    kShiftUnsigned,
    kLess,
    kLessEqual,
    kGreater,
    kGreaterEqual,
    kEqual,
    kNotEqual,
    kNegate,
    kPlus,
    kComplement,
    kNot,
};

constexpr bool is_bitwise(Operator op) {
    return op >= Operator::kBitAnd && op <= Operator::kShiftUnsigned;
}
constexpr bool is_shift(Operator op) {
    return op >= Operator::kShiftLeft && op <= Operator::kShiftUnsigned;
}
// The type in which Java computes with two numeric types.
constexpr Type promote(Type a, Type b) {
    return std::max(std::max(a, b), Type::kInt);
}

Value apply_binary(Machine* machine, Operator op, Value a, Value b);
Value apply_unary(Operator op, Value operand);

}  // namespace sandstore::search::painless
