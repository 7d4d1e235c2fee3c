// toString(), hashCode() and compareTo() of the values of java.time.
#include <bit>
#include <cstdlib>

#include "search/analysis/unicode.h"
#include "search/script/time_values.h"
#include "search/time/date_pattern.h"

namespace sandstore::search::painless {
namespace {

constexpr size_t kStepsPerTimeText = 64;

int32_t nano_of_second(Value time) {
    return static_cast<int32_t>(remainder_down(time.integer, kMillisPerSecond) * kNanosPerMilli) + time.nanos;
}

// Empty for zero. It loses zeros at its end in groups of `group` digits.
std::string fraction_text(int32_t nanos, size_t group) {
    std::string text = str_format(".%09d", nanos);
    while (text.ends_with(std::string(group, '0'))) text.erase(text.size() - group);
    return nanos == 0 ? "" : text;
}

// Of the date and the time of day, if the type has them.
std::string wall_clock_text(Machine* machine, Value time) {
    static const DatePattern kDay("uuuu-MM-dd");
    const Value wall = time_of_nanos(Type::kLocalDateTime, local_nanos(machine, time));
    std::string text = time.type == Type::kLocalTime ? "" : kDay.format(wall.integer, 0, {});
    if (time.type == Type::kLocalDate) return text;
    const auto seconds = static_cast<int>(remainder_down(wall.integer, kMillisPerDay) / kMillisPerSecond);
    text += str_format("%s%02d:%02d", text.empty() ? "" : "T", seconds / 3600, seconds / 60 % 60);
    if (time.type != Type::kInstant && seconds % 60 == 0 && nano_of_second(wall) == 0) return text;
    return str_cat(text, str_format(":%02d", seconds % 60), fraction_text(nano_of_second(wall), 3));
}

std::string duration_text(Value duration) {
    const Nanos nanos = nanos_of(duration);
    const std::string_view sign = nanos < 0 ? "-" : "";
    const Value size = time_of_nanos(Type::kDuration, nanos < 0 ? -nanos : nanos);
    const int64_t seconds = size.integer / kMillisPerSecond;
    std::string text = "PT";
    if (seconds >= 3600) str_append(&text, sign, seconds / 3600, 'H');
    if (seconds / 60 % 60 != 0) str_append(&text, sign, seconds / 60 % 60, 'M');
    if (seconds % 60 != 0 || nano_of_second(size) != 0 || nanos == 0) {
        str_append(&text, sign, seconds % 60, fraction_text(nano_of_second(size), 1), 'S');
    }
    return text;
}

std::string period_text(Value period) {
    const std::pair<int64_t, char> parts[] = {
        {period.integer >> 32, 'Y'}, {static_cast<int32_t>(period.integer), 'M'}, {period.nanos, 'D'}};
    std::string text = "P";
    for (const auto& [count, letter] : parts) {
        if (count != 0) str_append(&text, count, letter);
    }
    return text == "P" ? "P0D" : text;
}

uint32_t folded_hash(int64_t bits) {
    return static_cast<uint32_t>(bits ^ (bits >> 32));
}

}  // namespace

std::string calendar_name(Value day_or_month, bool is_full) {
    DateElement element;
    element.kind = is_full ? DateElement::Kind::kLongName : DateElement::Kind::kShortName;
    element.field = day_or_month.type == Type::kMonth ? DateElement::kMonth : DateElement::kWeekday;
    return std::string(date_field_name(element, day_or_month.integer));
}

std::string time_text(Machine* machine, Value value) {
    static const DatePattern kLegacy("EEE MMM dd HH:mm:ss 'UTC' uuuu");
    machine->work(kStepsPerTimeText);
    std::string text;
    switch (value.type) {
        case Type::kDate:
            return time_json(machine, value);
        case Type::kZoned:
        case Type::kOffsetDate: {
            const Value offset = offset_of(machine, value);
            text = wall_clock_text(machine, value) + machine->zone(offset).id;
            return offset.zone == value.zone ? text : str_cat(text, '[', machine->zone(value).id, ']');
        }
        case Type::kInstant:
            return wall_clock_text(machine, value) + 'Z';
        case Type::kLocalDateTime:
        case Type::kLocalDate:
        case Type::kLocalTime:
            return wall_clock_text(machine, value);
        case Type::kLegacyDate:
            return kLegacy.format(value.integer, 0, {});
        case Type::kDuration:
            return duration_text(value);
        case Type::kPeriod:
            return period_text(value);
        case Type::kDayOfWeek:
        case Type::kMonth:
            append_upper_case(calendar_name(value, true), &text);
            return text;
        case Type::kTimeUnit:
            return std::string(time_units()[value.integer].name);
        case Type::kZone:
            return machine->zone(value).id;
        default:
            refuse("the text of a value of type [", type_name(value.type), "]");
    }
}

std::string time_json(Machine* machine, Value value) {
    static const DatePattern kIso("strict_date_optional_time_nanos");
    if (value.type == Type::kLocalDate || value.type > Type::kLegacyDate) return time_text(machine, value);
    machine->work(kStepsPerTimeText);
    const std::string text = kIso.format(value.integer, value.nanos, machine->zone(value).rules);
    const size_t start = text.find('T') + 1;
    return value.type == Type::kLocalTime ? text.substr(start, text.size() - start - 1) : text;
}

// Java's, because it decides the order of a HashMap. That of an enum varies from one JVM to the next.
int32_t time_hash(Machine* machine, Value value) {
    const int64_t seconds = divide_down(value.integer, kMillisPerSecond);
    uint32_t code = 0;
    if (value.type == Type::kInstant || value.type == Type::kDuration) {
        code = folded_hash(seconds) + 51U * nano_of_second(value);
    } else if (is_subtype(value.type, Type::kTemporal)) {
        const Value wall = time_of_nanos(Type::kLocalDateTime, local_nanos(machine, value));
        const CivilDate date = date_of_days(divide_down(wall.integer, kMillisPerDay));
        const auto year = static_cast<uint32_t>(date.year);
        if (has_date(value.type))
            code = (year & 0xFFFFF800) ^ static_cast<uint32_t>((year << 11) + date.month * 64 + date.day);
        code ^= folded_hash(remainder_down(wall.integer, kMillisPerDay) * kNanosPerMilli + wall.nanos);
        code ^= static_cast<uint32_t>((wall.integer - value.integer) / kMillisPerSecond);
    } else {
        code = folded_hash(value.integer) + value.nanos;
    }
    if (value.zone == 0 || value.type == Type::kOffsetDate) return static_cast<int32_t>(code);
    const NamedZone& zone = machine->zone(value);
    const bool is_offset = zone.id[0] == '+' || zone.id[0] == '-';
    const auto zone_code = static_cast<uint32_t>(is_offset ? zone.rules.offset_ms(0) / kMillisPerSecond
                                                           : machine->hash(machine->make_string(zone.id)));
    return static_cast<int32_t>(code ^ (value.type == Type::kZone ? zone_code : std::rotl(zone_code, 3)));
}

// Java returns the difference of some parts, and only the sign for others.
int compare_times(Machine* machine, Value a, Value b) {
    const auto sign = [](auto x, auto y) { return static_cast<int>(x > y) - static_cast<int>(x < y); };
    if (a.type == Type::kPeriod || a.type > Type::kTimeUnit)
        throw_java(kClassCast, "cannot compare a [", type_name(a.type), "]");
    if (a.type > Type::kPeriod) return static_cast<int>(a.integer - b.integer);
    if (has_instant(a.type) || a.type == Type::kDuration) {
        if (const int order = sign(divide_down(a.integer, kMillisPerSecond), divide_down(b.integer, kMillisPerSecond)))
            return order;
        if (nano_of_second(a) != nano_of_second(b)) return nano_of_second(a) - nano_of_second(b);
        const int order = sign(local_nanos(machine, a), local_nanos(machine, b));
        return order != 0 ? order : machine->zone(a).id.compare(machine->zone(b).id);
    }
    if (has_date(a.type)) {
        const CivilDate x = date_of_days(divide_down(a.integer, kMillisPerDay));
        const CivilDate y = date_of_days(divide_down(b.integer, kMillisPerDay));
        for (const int64_t difference : {x.year - y.year, x.month - y.month, x.day - y.day}) {
            if (difference != 0) return static_cast<int>(difference);
        }
    }
    return sign(nanos_of(a), nanos_of(b));
}

}  // namespace sandstore::search::painless
