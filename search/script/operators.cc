#include "search/script/operators.h"

#include <cmath>

namespace sandstore::search::painless {
namespace {

[[noreturn]] void fail_operands(Value a, Value b) {
    if (a.type == Type::kBigNumber || b.type == Type::kBigNumber) refuse("numbers beyond the range of long and double");
    throw_java(a.is_null() || b.is_null() ? kNullPointer : kClassCast, "Cannot apply the operator to types [",
               type_name(a.type), "] and [", type_name(b.type), "].");
}

template <typename Number>
Value compare_numbers(Operator op, Number a, Number b) {
    if (op == Operator::kLess) return Value::of_bool(a < b);
    if (op == Operator::kLessEqual) return Value::of_bool(a <= b);
    if (op == Operator::kGreater) return Value::of_bool(a > b);
    if (op == Operator::kGreaterEqual) return Value::of_bool(a >= b);
    return Value::of_bool((a == b) == (op == Operator::kEqual));
}

// Unsigned arithmetic wraps around as Java's does.
uint64_t integer_result(Operator op, int64_t a, int64_t b, int bits) {
    const auto x = static_cast<uint64_t>(a);
    const auto y = static_cast<uint64_t>(b);
    if (b == 0 && (op == Operator::kDivide || op == Operator::kRemainder)) throw_java(kArithmetic, "/ by zero");
    const uint64_t distance = y & (bits - 1);
    switch (op) {
        case Operator::kAdd:
            return x + y;
        case Operator::kSubtract:
            return x - y;
        case Operator::kMultiply:
            return x * y;
        case Operator::kDivide:
            return b == -1 ? 0 - x : static_cast<uint64_t>(a / b);
        case Operator::kRemainder:
            return b == -1 ? 0 : static_cast<uint64_t>(a % b);
        case Operator::kBitAnd:
            return x & y;
        case Operator::kBitOr:
            return x | y;
        case Operator::kXor:
            return x ^ y;
        case Operator::kShiftLeft:
            return x << distance;
        case Operator::kShiftRight:
            return a >> distance;
        default:
            return (bits == 32 ? x & UINT32_MAX : x) >> distance;
    }
}

// Rounding such a result to a float gives what float arithmetic would.
double real_result(Operator op, double a, double b) {
    if (op == Operator::kAdd) return a + b;
    if (op == Operator::kSubtract) return a - b;
    if (op == Operator::kMultiply) return a * b;
    return op == Operator::kDivide ? a / b : std::fmod(a, b);
}

Value apply_to_objects(Machine* machine, Operator op, Value a, Value b) {
    if (op == Operator::kEqual || op == Operator::kNotEqual) {
        if (is_numeric(a.type) != is_numeric(b.type) && (a.type == Type::kBigNumber || b.type == Type::kBigNumber)) {
            fail_operands(a, b);
        }
        return Value::of_bool(machine->equals(a, b) == (op == Operator::kEqual));
    }
    if (op == Operator::kConcatenate ||
        (op == Operator::kAdd && (a.type == Type::kString || b.type == Type::kString))) {
        const Value result = machine->make(Type::kString);
        machine->append_text(a, &result.object->text);
        machine->append_text(b, &result.object->text);
        return result;
    }
    if (a.type != Type::kBoolean || b.type != Type::kBoolean || !is_bitwise(op) || is_shift(op)) fail_operands(a, b);
    return Value::of_bool(integer_result(op, a.integer, b.integer, 32) != 0);
}

}  // namespace

Value apply_binary(Machine* machine, Operator op, Value a, Value b) {
    if (!is_numeric(a.type) || !is_numeric(b.type) || op == Operator::kConcatenate) {
        return apply_to_objects(machine, op, a, b);
    }
    if (is_integral(a.type) && is_integral(b.type)) {
        if (op >= Operator::kLess) return compare_numbers(op, a.integer, b.integer);
        const bool is_long = a.type == Type::kLong || (b.type == Type::kLong && !is_shift(op));
        const auto result = static_cast<int64_t>(integer_result(op, a.integer, b.integer, is_long ? 64 : 32));
        return is_long ? Value::of_long(result) : Value::of_int(result);
    }
    if (is_bitwise(op)) fail_operands(a, b);
    const Type type = promote(a.type, b.type);
    const double x = convert_number(a, type).real;
    const double y = convert_number(b, type).real;
    if (op >= Operator::kLess) return compare_numbers(op, x, y);
    if (op == Operator::kRemainder) machine->work(32);  // fmod() is slow for numbers of very different size.
    return convert_number(Value::of_double(real_result(op, x, y)), type);
}

Value apply_unary(Operator op, Value operand) {
    if (op == Operator::kNot) return Value::of_bool(operand.integer == 0);
    if (!(op == Operator::kComplement ? is_integral(operand.type) : is_numeric(operand.type))) {
        fail_operands(operand, operand);
    }
    const Type type = promote(operand.type, Type::kInt);
    if (op == Operator::kPlus) return convert_number(operand, type);
    if (!is_integral(type)) return Value::of_real(type, -operand.real);
    const auto bits = static_cast<uint64_t>(operand.integer);
    return convert_number(Value::of_long(static_cast<int64_t>(op == Operator::kNegate ? 0 - bits : ~bits)), type);
}

}  // namespace sandstore::search::painless
