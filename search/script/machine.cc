#include "search/script/machine.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "search/base/values.h"
#include "search/mapping/geo.h"
#include "search/script/time_values.h"

namespace sandstore::search::painless {
namespace {

constexpr int64_t kStepsBetweenChecks = 1 << 14;
constexpr size_t kReservationBytes = 16 << 10;
constexpr size_t kZonesMax = 1024;
constexpr size_t kNativeBytes = 128;                   // About the largest subclass of Native.
constexpr int kResultDepthMax = Json::kDepthMax - 20;  // A response adds levels of its own.

[[noreturn]] void fail_limit(std::string reason) {
    throw_failure("painless_error", std::move(reason), false);
}

// As Double.doubleToLongBits(), for which all NaNs are equal.
int64_t canonical_bits(double real) {
    return std::isnan(real) ? 0x7FF8000000000000 : std::bit_cast<int64_t>(real);
}

int32_t fold_bits(int64_t bits) {
    return static_cast<int32_t>(bits ^ (bits >> 32));
}

std::string scalar_text(Machine* machine, Value value) {
    if (value.is_null()) return "null";
    if (value.type == Type::kBoolean) return value.integer != 0 ? "true" : "false";
    if (is_integral(value.type)) return str_cat(value.integer);
    if (value.type == Type::kFloat) return java_text(static_cast<float>(value.real));
    if (value.type == Type::kDouble) return java_text(value.real);
    if (is_time_value(value.type)) return time_text(machine, value);
    if (value.type != Type::kGeoPoint) refuse("the text of a value of type [", type_name(value.type), "]");
    const GeoPoint point = decode_point(value.integer);
    return str_cat(java_text(point.latitude), ", ", java_text(point.longitude));
}

}  // namespace

void throw_failure(std::string_view type, std::string message, bool is_catchable) {
    constexpr size_t kMessageBytesMax = 1000;
    message.resize(std::min(message.size(), kMessageBytesMax));
    throw Failure(type, std::move(message), is_catchable);
}

void throw_failure(const Error& error) {
    throw_failure(kIllegalArgument, error.reason, error.kind != Error::Kind::kUnsupported);
}

Machine::~Machine() {
    if (budget_ != nullptr) budget_->release(reserved_bytes_);
}

void Machine::keep_objects() {
    for (; kept_objects_ < objects_.size(); ++kept_objects_) objects_[kept_objects_].is_read_only = true;
    kept_bytes_ = bytes_;
}

void Machine::reset() {
    while (objects_.size() > kept_objects_) objects_.pop_back();
    bytes_ = kept_bytes_;
    source_ = {};
    zones_.clear();
    const int64_t uncharged = steps_ - charged_steps_;
    steps_ = charged_steps_ = 0;
    check_at_ = kStepsBetweenChecks;
    if (budget_ != nullptr) budget_->work(uncharged);
}

void Machine::fail_depth() {
    fail_limit(str_cat("the script nests calls, expressions or collections more than ", kRunDepthMax, " levels deep"));
}

void Machine::check_steps() {
    if (steps_ > kStepsMax) fail_limit(str_cat("the script takes more than ", kStepsMax, " steps"));
    check_at_ = steps_ + kStepsBetweenChecks;
    const int64_t uncharged = steps_ - std::exchange(charged_steps_, steps_);
    if (budget_ != nullptr) budget_->work(uncharged);
}

void Machine::allocate(size_t bytes) {
    if (bytes > kAllocatedBytesMax - bytes_) {
        fail_limit(str_cat("the script allocates more than ", kAllocatedBytesMax, " bytes"));
    }
    bytes_ += bytes;
    work(bytes / 16);
    if (budget_ == nullptr || bytes_ <= reserved_bytes_) return;
    budget_->reserve(bytes_ + kReservationBytes - reserved_bytes_, "a script");
    reserved_bytes_ = bytes_ + kReservationBytes;
}

Value Machine::make(Type type) {
    allocate(sizeof(Object));
    return Value::of_object(type, &objects_.emplace_back());
}

Value Machine::make_string(std::u16string text) {
    allocate(2 * text.capacity());
    const Value value = make(Type::kString);
    value.object->text = std::move(text);
    return value;
}

Value Machine::make_list(std::vector<Value> items, Type type) {
    allocate(items.capacity() * sizeof(Value));
    const Value value = make(type);
    value.object->items = std::move(items);
    value.object->is_read_only = type == Type::kDocValues;
    return value;
}

Value Machine::make_native(Type type, std::unique_ptr<Native> native, size_t bytes) {
    allocate(kNativeBytes + bytes);
    const Value value = make(type);
    value.object->native = std::move(native);
    return value;
}

Value Machine::make_zone(NamedZone zone) {
    Value value = Value::of_integer(Type::kZone, 0);
    if (zone.id == "Z") return value;
    work(zones_.size());
    value.zone = std::ranges::find(zones_, zone.id, &NamedZone::id) - zones_.begin() + 1;
    if (value.zone <= zones_.size()) return value;
    if (zones_.size() == kZonesMax) fail_limit(str_cat("the script uses more than ", kZonesMax, " time zones"));
    allocate(2 * sizeof(NamedZone) + zone.id.size());
    zones_.push_back(std::move(zone));
    return value;
}

const NamedZone& Machine::zone(Value value) const {
    static const NamedZone kUtc = {TimeZone(), "Z"};
    return value.zone == 0 ? kUtc : zones_[value.zone - 1];
}

Value Machine::call(Value function, Arguments arguments) {
    const Level level(this);
    if (function.is_null()) throw_java(kNullPointer, "a lambda is needed, but the value is null");
    if (function.object->lambda != nullptr) return run_lambda(*function.object, arguments);
    return static_cast<const NativeFunction&>(*function.object->native).call(this, arguments);
}

bool Machine::test(Value predicate, std::initializer_list<Value> arguments) {
    return cast(apply(predicate, arguments), Type::kBoolean, false).integer != 0;
}

int Machine::compare_with(Value comparator, Value a, Value b) {
    return comparator.is_null() ? compare(a, b)
                                : static_cast<int>(cast(apply(comparator, {a, b}), Type::kInt, false).integer);
}

// A merge sort stays within bounds even if the script's comparator is inconsistent.
void Machine::sort(std::vector<Value>* items, Value comparator) {
    allocate(items->size() * sizeof(Value));
    std::vector<Value> merged(items->size());
    const auto is_before = [&](Value a, Value b) { return compare_with(comparator, a, b) < 0; };
    for (size_t width = 1; width < items->size(); width *= 2, items->swap(merged)) {
        const auto at = [&](size_t position) { return items->data() + std::min(position, items->size()); };
        for (size_t from = 0; from < items->size(); from += 2 * width) {
            std::merge(at(from), at(from + width), at(from + width), at(from + 2 * width), &merged[from], is_before);
        }
    }
}

Object& Machine::changeable(Value container) {
    if (container.type == Type::kDocument) refuse("changes to [doc]");
    Object& object = container.object->owner != nullptr ? *container.object->owner : *container.object;
    if (object.is_read_only)
        refuse("changes to [params], the values of [doc], a subList() or a constant; change a copy");
    return object;
}

Value Machine::cast(Value value, Type to, bool is_explicit) {
    const Type from = value.type;
    if (from == to || to == Type::kDef) return value;
    if (is_boxed(to)) return from == Type::kNull ? value : cast(value, unboxed(to), is_explicit);
    if (from == Type::kDate && to == Type::kZoned) value.type = to;
    if (from == Type::kBigNumber && to != Type::kObject) refuse("numbers beyond the range of long and double");
    if (is_numeric(from) && is_numeric(to) && (is_explicit || widens(from, to))) return convert_number(value, to);
    if (from == Type::kNull && is_primitive(to)) throw_java(kNullPointer, "cannot cast null to [", type_name(to), "]");
    if (from == Type::kNull || is_subtype(from, to)) return value;
    if (is_explicit && from == Type::kChar && to == Type::kString) {
        return make_string(std::u16string(1, static_cast<char16_t>(value.integer)));
    }
    if (is_explicit && from == Type::kString && to == Type::kChar && value.object->text.size() == 1) {
        return Value::of_integer(to, value.object->text[0]);
    }
    throw_java(kClassCast, "cannot ", is_explicit ? "" : "implicitly ", "cast [", type_name(from), "] to [",
               type_name(to), "]");
}

bool Machine::equals(Value a, Value b) {
    const Level level(this);
    if (is_subtype(a.type, Type::kZoned) && is_subtype(b.type, Type::kZoned)) a.type = b.type;
    if (a.type != b.type && !(is_subtype(a.type, Type::kList) && is_subtype(b.type, Type::kList))) return false;
    switch (a.type) {
        case Type::kNull:
        case Type::kDocument:
            return true;
        case Type::kFloat:
        case Type::kDouble:
            return canonical_bits(a.real) == canonical_bits(b.real);
        case Type::kString:
        case Type::kBigNumber:
            work(std::min(a.object->text.size(), b.object->text.size()) / 8);
            return a.object->text == b.object->text;
        case Type::kList:
        case Type::kDocValues:
        case Type::kOptional:
            return a.object == b.object ||
                   std::ranges::equal(a.object->items, b.object->items, [&](Value x, Value y) { return equals(x, y); });
        case Type::kSet:
            return size_of(a) == size_of(b) &&
                   std::ranges::all_of(elements(b), [&](Value x) { return contains(a, x); });
        case Type::kMap:
            work(a.object->table->entries.size());
            return size_of(a) == size_of(b) &&
                   std::ranges::all_of(a.object->table->entries, [&](const HashTable::Entry& entry) {
                       const HashTable::Entry* other = entry.is_live ? find(b, entry.key) : nullptr;
                       return !entry.is_live || (other != nullptr && equals(entry.value, other->value));
                   });
        case Type::kEntry:
            return equals(entry_in_map(a).key, entry_in_map(b).key) &&
                   equals(entry_in_map(a).value, entry_in_map(b).value);
        default:
            if (is_primitive(a.type) || is_time_value(a.type) || a.type == Type::kGeoPoint) {
                return a.integer == b.integer && a.nanos == b.nanos && a.zone == b.zone;
            }
            return a.object == b.object;
    }
}

int32_t Machine::hash(Value value) {
    const Level level(this);
    if (value.is_null()) return 0;
    if (value.type == Type::kBoolean) return value.integer != 0 ? 1231 : 1237;
    if (value.type == Type::kLong) return fold_bits(value.integer);
    if (is_integral(value.type)) return static_cast<int32_t>(value.integer);
    if (value.type == Type::kDouble) return fold_bits(canonical_bits(value.real));
    if (value.type == Type::kFloat) {
        return std::isnan(value.real) ? 0x7FC00000 : std::bit_cast<int32_t>(static_cast<float>(value.real));
    }
    if (is_time_value(value.type)) return time_hash(this, value);
    if (value.type == Type::kEntry) return entry_in_map(value).hash ^ hash(entry_in_map(value).value);
    uint32_t sum = 0;
    if (value.type == Type::kString) {
        work(value.object->text.size() / 8);
        for (const char16_t unit : value.object->text) sum = 31 * sum + unit;
    } else if (is_subtype(value.type, Type::kList)) {
        sum = 1;
        for (const Value item : value.object->items) sum = 31 * sum + hash(item);
    } else if (value.type == Type::kSet) {
        for (const Value item : elements(value)) sum += hash(item);
    } else if (value.type == Type::kMap) {
        work(value.object->table->entries.size());
        for (const HashTable::Entry& entry : value.object->table->entries) {
            if (entry.is_live) sum += entry.hash ^ hash(entry.value);
        }
    } else {
        refuse("the hash code of a value of type [", type_name(value.type), "]");
    }
    return static_cast<int32_t>(sum);
}

int Machine::compare(Value a, Value b) {
    work(1);
    if (a.is_null() || b.is_null()) throw_java(kNullPointer, "cannot compare null");
    if (is_subtype(a.type, Type::kZoned) && is_subtype(b.type, Type::kZoned)) a.type = b.type;
    if (a.type != b.type)
        throw_java(kClassCast, "cannot compare [", type_name(a.type), "] and [", type_name(b.type), "]");
    if (a.type == Type::kString) {
        const std::u16string& left = a.object->text;
        const std::u16string& right = b.object->text;
        const auto [x, y] = std::ranges::mismatch(left, right);
        work((x - left.begin()) / 8);
        return x != left.end() && y != right.end() ? *x - *y : static_cast<int>(left.size() - right.size());
    }
    if (is_time_value(a.type)) return compare_times(this, a, b);
    if (!is_primitive(a.type)) refuse("ordering values of type [", type_name(a.type), "]");
    if (a.type < Type::kInt) return static_cast<int>(a.integer - b.integer);
    const auto key = [](Value value) {
        return is_integral(value.type) ? value.integer : sortable_of(std::bit_cast<double>(canonical_bits(value.real)));
    };
    return static_cast<int>(key(a) > key(b)) - static_cast<int>(key(a) < key(b));
}

void Machine::append_elements(Value collection, std::u16string* out) {
    const bool is_map = collection.type == Type::kMap;
    if (is_map) collection = make_view(collection, Object::View::kEntries);
    *out += is_map ? u'{' : u'[';
    bool is_first = true;
    for (const Value element : elements(collection)) {
        if (!std::exchange(is_first, false)) *out += u", ";
        append_text(element, out);
    }
    *out += is_map ? u'}' : u']';
}

void Machine::append_text(Value value, std::u16string* out) {
    const Level level(this);
    allocate(8);
    if (value.type == Type::kString || value.type == Type::kStringBuilder) {
        allocate(2 * value.object->text.size());
        *out += value.object->text;
    } else if (value.type == Type::kChar) {
        *out += static_cast<char16_t>(value.integer);
    } else if (value.type == Type::kMap || is_subtype(value.type, Type::kCollection)) {
        append_elements(value, out);
    } else if (value.type == Type::kEntry) {
        const HashTable::Entry& entry = entry_in_map(value);
        append_text(entry.key, out);
        *out += u'=';
        append_text(entry.value, out);
    } else if (value.type == Type::kOptional) {
        const Type element = value.object->element;
        *out += element == Type::kDef
                    ? u"Optional"
                    : (element == Type::kInt ? u"OptionalInt"
                                             : (element == Type::kLong ? u"OptionalLong" : u"OptionalDouble"));
        allocate(64);
        if (value.object->items.empty()) *out += u".empty";
        if (!value.object->items.empty()) append_elements(Value::of_object(Type::kList, value.object), out);
    } else if (value.type == Type::kPattern) {
        append_text(Value::of_object(Type::kString, value.object), out);
    } else {
        const std::string text = scalar_text(this, value);
        allocate(2 * text.size());
        work(text.size());
        *out += to_utf16(text);
    }
}

std::string Machine::text_of(Value value) {
    std::u16string units;
    append_text(value, &units);
    std::string text;
    if (!append_utf8(units, &text)) refuse("a string with half of a surrogate pair");
    return text;
}

const std::u16string& Machine::string_of(Value value) {
    if (value.is_null()) throw_java(kNullPointer, "a String is needed, but the value is null");
    return cast(value, Type::kString, false).object->text;
}

Value Machine::from_json(const Json& json, bool keeps_order) {
    if (json.is_null()) return {};
    if (json.is_bool()) return Value::of_bool(json.text() == "true");
    if (json.is_string()) return make_string(json.text());
    if (json.is_array()) {
        std::vector<Value> items;
        items.reserve(json.items().size());
        for (const Json& item : json.items()) items.push_back(from_json(item, keeps_order));
        return make_list(std::move(items));
    }
    if (json.is_object()) {
        const Value map = make_table(Type::kMap, keeps_order ? HashTable::Order::kLinked : HashTable::Order::kHashed);
        for (const auto& [key, member] : json.members()) put(map, make_string(key), from_json(member, keeps_order));
        return map;
    }
    if (!json.is_integer()) {
        if (const std::optional<double> real = parse_double(json.text())) return Value::of_double(*real);
    } else if (const std::optional<int64_t> whole = parse_int64(json.text())) {
        return *whole == static_cast<int32_t>(*whole) ? Value::of_int(*whole) : Value::of_long(*whole);
    }
    return Value::of_object(Type::kBigNumber, make_string(json.text()).object);
}

Json Machine::to_json(Value value, int depth) {
    if (depth > kResultDepthMax) {
        throw_java(kIllegalArgument, "the result contains itself, or has more than ", kResultDepthMax, " levels");
    }
    allocate(sizeof(Json::Member));
    if (value.is_null()) return {};
    if (value.type == Type::kBoolean) return value.integer != 0;
    if (value.type == Type::kFloat) return static_cast<float>(value.real);
    if (value.type == Type::kDouble) return value.real;
    if (is_integral(value.type) && value.type != Type::kChar) return value.integer;
    if (value.type == Type::kString) return text_of(value);
    if (value.type >= Type::kDate && value.type <= Type::kMonth) return text_of(make_string(time_json(this, value)));
    if (value.type == Type::kGeoPoint) {
        allocate(2 * sizeof(Json::Member));
        const GeoPoint point = decode_point(value.integer);
        return Json::object({{"lat", point.latitude}, {"lon", point.longitude}});
    }
    if (value.type == Type::kBigNumber) return Json::number(text_of(Value::of_object(Type::kString, value.object)));
    if (value.type == Type::kMap) {
        Json members = Json::object();
        for (const uint32_t position : ordered(*value.object->table)) {
            const HashTable::Entry& entry = value.object->table->entries[position];
            string_of(entry.key);
            members.add(text_of(entry.key), to_json(entry.value, depth + 1));
        }
        return members;
    }
    if (!is_array(value.type) && !is_subtype(value.type, Type::kCollection)) {
        refuse("writing a value of type [", type_name(value.type), "] as JSON");
    }
    Json items = Json::array();
    for (const Value element : elements(value)) items.push(to_json(element, depth + 1));
    return items;
}

}  // namespace sandstore::search::painless
