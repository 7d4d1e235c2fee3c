// The methods of lists, sets and maps.
#include <algorithm>
#include <array>
#include <optional>

#include "search/script/methods.h"

namespace sandstore::search::painless {
namespace {

Value count_of(const Invocation& call) {
    return Value::of_int(static_cast<int64_t>(call.machine.size_of(call.self)));
}

Value is_empty(const Invocation& call) {
    return Value::of_bool(call.machine.size_of(call.self) == 0);
}

Value view_of(const Invocation& call, Type type, Object::View kind) {
    call.machine.size_of(call.self);  // Refuses `doc`.
    const Value view = call.machine.make(type);
    view.object->owner = call.self.object;
    view.object->view = kind;
    return view;
}

// Removes the elements for which `test` holds, and returns whether there were any.
Value remove_where(Machine* machine, Value collection, const std::function<bool(Value)>& test) {
    Object& owner = machine->changeable(collection);
    const uint32_t changes = owner.changes;
    std::vector<bool> is_removed;
    for (const Value element : machine->elements(collection)) is_removed.push_back(test(element));
    if (owner.changes != changes) refuse("a lambda that changes the collection that it filters");
    if (owner.table != nullptr) {
        const std::vector<uint32_t> positions = machine->ordered(*owner.table);
        for (size_t at = 0; at < positions.size(); ++at) {
            if (is_removed[at]) machine->erase(&owner, &owner.table->entries[positions[at]]);
        }
        return Value::of_bool(owner.changes != changes);
    }
    size_t kept = 0;
    for (size_t at = 0; at < is_removed.size(); ++at) {
        if (!is_removed[at]) owner.items[kept++] = owner.items[at];
    }
    if (kept < owner.items.size()) ++owner.changes;
    owner.items.resize(kept);
    return Value::of_bool(owner.changes != changes);
}

Value remove_if(const Invocation& call) {
    return remove_where(&call.machine, call.self, [&](Value element) {
        return call.machine.cast(call.machine.call(call.arguments[0], {&element, 1}), Type::kBoolean, false).integer !=
               0;
    });
}

Value remove_listed(const Invocation& call, bool is_listed) {
    call.machine.size_of(call.arguments[0]);
    return remove_where(&call.machine, call.self,
                        [&](Value element) { return call.machine.contains(call.arguments[0], element) == is_listed; });
}

Value clear(const Invocation& call) {
    const Value all = call.self.type == Type::kMap ? view_of(call, Type::kSet, Object::View::kKeys) : call.self;
    remove_where(&call.machine, all, [](Value) { return true; });
    ++call.machine.changeable(all).changes;
    return {};
}

// Returns the removed entry.
std::optional<HashTable::Entry> remove_key(const Invocation& call) {
    Object& owner = call.machine.changeable(call.self);
    if (call.self.object->view != Object::View::kKeys) refuse("removing an entry from entrySet(); remove its key");
    HashTable::Entry* entry = call.machine.find(Value::of_object(Type::kMap, &owner), call.arguments[0]);
    if (entry == nullptr) return std::nullopt;
    call.machine.erase(&owner, entry);
    return *entry;
}

Value add_all(Machine* machine, Value collection, Value from) {
    bool is_changed = false;
    if (collection.type == Type::kList) ++machine->changeable(collection).changes;  // Java does, even without elements.
    for (const Value element : machine->elements(from)) is_changed = machine->add(collection, element) || is_changed;
    return Value::of_bool(is_changed);
}

Value copy_to_set(const Invocation& call) {
    const Value set = call.machine.make_table(Type::kSet);
    const size_t wanted = call.machine.size_of(call.arguments[0]) * 4 / 3 + 1;
    while (set.object->table->capacity < wanted) set.object->table->capacity *= 2;
    add_all(&call.machine, set, call.arguments[0]);
    return set;
}

// The list's items, for a change that moves them.
std::vector<Value>& moved_items(Machine* machine, Value list) {
    machine->work(machine->size_of(list) / 4);
    Object& object = machine->changeable(list);
    ++object.changes;
    return object.items;
}

Value insert_item(const Invocation& call) {
    const auto at = static_cast<ptrdiff_t>(checked_index(call.integer(0), call.items().size() + 1));
    call.machine.allocate(2 * sizeof(Value));
    std::vector<Value>& items = moved_items(&call.machine, call.self);
    items.insert(items.begin() + at, call.arguments[1]);
    return {};
}

Value remove_item(const Invocation& call) {
    const Value removed = call.items()[checked_index(call.integer(0), call.items().size())];
    std::vector<Value>& items = moved_items(&call.machine, call.self);
    items.erase(items.begin() + call.integer(0));
    return removed;
}

Value index_of_item(const Invocation& call) {
    const auto found =
        std::ranges::find_if(call.items(), [&](Value item) { return call.machine.equals(call.arguments[0], item); });
    return Value::of_int(found == call.items().end() ? -1 : found - call.items().begin());
}

// A merge sort stays within bounds even if the script's comparator is inconsistent.
Value sort_list(Machine* machine, Value list, Value comparator) {
    std::vector<Value> items = machine->elements(list);
    std::vector<Value> merged(items.size());
    const auto is_before = [&](Value a, Value b) {
        if (comparator.is_null()) return machine->compare(a, b) < 0;
        return machine->cast(machine->call(comparator, std::array{a, b}), Type::kInt, false).integer < 0;
    };
    for (size_t width = 1; width < items.size(); width *= 2, items.swap(merged)) {
        const auto at = [&](size_t position) { return items.data() + std::min(position, items.size()); };
        for (size_t from = 0; from < items.size(); from += 2 * width) {
            std::merge(at(from), at(from + width), at(from + width), at(from + 2 * width), &merged[from], is_before);
        }
    }
    moved_items(machine, list) = std::move(items);
    return {};
}

Value extreme_element(const Invocation& call, int sign) {
    const std::vector<Value> items = call.machine.elements(call.arguments[0]);
    if (items.empty()) throw_java("no_such_element_exception", "the collection is empty");
    return *std::ranges::max_element(items, [&](Value a, Value b) { return sign * call.machine.compare(a, b) < 0; });
}

Value for_each_element(const Invocation& call) {
    const bool is_map = is_subtype(call.self.type, Type::kMap);
    const Value all = is_map ? view_of(call, Type::kSet, Object::View::kKeys) : call.self;
    const size_t size = call.machine.size_of(all);
    call.machine.for_each(all, [&](Value element) {
        const std::array<Value, 2> arguments = {element, is_map ? call.machine.get(call.self, element) : Value()};
        call.machine.call(call.arguments[0], {arguments.data(), is_map ? 2U : 1U});
        if (call.machine.size_of(all) != size) refuse("a lambda that changes the collection that it visits");
        return true;
    });
    return {};
}

Value contains_key(const Invocation& call) {
    if (call.self.type == Type::kDocument) {
        call.string(0);
        return Value::of_bool(call.machine.document->is_mapped(call.machine.text_of(call.arguments[0])));
    }
    return Value::of_bool(call.machine.find(call.self, call.arguments[0]) != nullptr ||
                          !call.machine.get(call.self, call.arguments[0]).is_null());
}

Value put_if_absent(const Invocation& call) {
    const Value old = call.machine.get(call.self, call.arguments[0]);
    return old.is_null() ? call.machine.put(call.self, call.arguments[0], call.arguments[1]) : old;
}

HashTable::Entry& entry_of(const Invocation& call) {
    return call.self.object->owner->table->entries[call.self.object->position];
}

std::vector<Method> map_methods() {
    using enum Type;
    using Call = const Invocation&;
    return {
        {kVoid, "new HashMap", {}, kMap, [](Call c) { return c.machine.make_table(kMap); }},
        {kVoid, "new LinkedHashMap", {}, kMap, [](Call c) { return c.machine.make_table(kMap, true); }},
        {kVoid,
         "new HashMap",
         {kMap},
         kMap,
         [](Call c) {
             const Value map = c.machine.make_table(kMap);
             c.machine.put_all(map, c.arguments[0]);
             return map;
         }},
        {kMap, "size", {}, kInt, count_of},
        {kMap, "isEmpty", {}, kBoolean, is_empty},
        {kMap, "clear", {}, kVoid, clear},
        {kMap, "forEach", {kLambda}, kVoid, for_each_element},
        {kMap, "containsKey", {kDef}, kBoolean, contains_key},
        {kMap,
         "containsValue",
         {kDef},
         kBoolean,
         [](Call c) {
             return Value::of_bool(c.machine.contains(view_of(c, kCollection, Object::View::kValues), c.arguments[0]));
         }},
        {kMap, "get", {kDef}, kDef, [](Call c) { return c.machine.get(c.self, c.arguments[0]); }},
        {kMap,
         "getOrDefault",
         {kDef, kDef},
         kDef,
         [](Call c) { return contains_key(c).integer != 0 ? c.machine.get(c.self, c.arguments[0]) : c.arguments[1]; }},
        {kMap, "put", {kDef, kDef}, kDef, [](Call c) { return c.machine.put(c.self, c.arguments[0], c.arguments[1]); }},
        {kMap, "putIfAbsent", {kDef, kDef}, kDef, put_if_absent},
        {kMap,
         "putAll",
         {kMap},
         kVoid,
         [](Call c) {
             c.machine.put_all(c.self, c.arguments[0]);
             return Value();
         }},
        {kMap, "remove", {kDef}, kDef, [](Call c) { return remove_key(c).value_or(HashTable::Entry()).value; }},
        {kMap, "keySet", {}, kSet, [](Call c) { return view_of(c, kSet, Object::View::kKeys); }},
        {kMap, "values", {}, kCollection, [](Call c) { return view_of(c, kCollection, Object::View::kValues); }},
        {kMap, "entrySet", {}, kSet, [](Call c) { return view_of(c, kSet, Object::View::kEntries); }},
        {kEntry, "getKey", {}, kDef, [](Call c) { return entry_of(c).key; }},
        {kEntry, "getValue", {}, kDef, [](Call c) { return entry_of(c).value; }},
        {kEntry,
         "setValue",
         {kDef},
         kDef,
         [](Call c) {
             c.machine.changeable(c.self);
             return std::exchange(entry_of(c).value, c.arguments[0]);
         }},
    };
}

}  // namespace

std::vector<Method> collection_methods() {
    using enum Type;
    using Call = const Invocation&;
    std::vector<Method> methods = {
        {kVoid, "new ArrayList", {}, kList, [](Call c) { return c.machine.make(kList); }},
        {kVoid,
         "new ArrayList",
         {kCollection},
         kList,
         [](Call c) { return c.machine.make_list(c.machine.elements(c.arguments[0])); }},
        {kVoid, "new HashSet", {}, kSet, [](Call c) { return c.machine.make_table(kSet); }},
        {kVoid, "new HashSet", {kCollection}, kSet, copy_to_set},
        {kVoid, "Collections.sort", {kList}, kVoid, [](Call c) { return sort_list(&c.machine, c.arguments[0], {}); }},
        {kVoid, "Collections.max", {kCollection}, kDef, [](Call c) { return extreme_element(c, 1); }},
        {kVoid, "Collections.min", {kCollection}, kDef, [](Call c) { return extreme_element(c, -1); }},
        {kList, "get", {kInt}, kDef, [](Call c) { return c.items()[checked_index(c.integer(0), c.items().size())]; }},
        {kList,
         "set",
         {kInt, kDef},
         kDef,
         [](Call c) {
             std::vector<Value>& items = c.machine.changeable(c.self).items;
             return std::exchange(items[checked_index(c.integer(0), items.size())], c.arguments[1]);
         }},
        {kList, "add", {kInt, kDef}, kVoid, insert_item},
        {kList, "remove", {kInt}, kDef, remove_item},
        {kList, "indexOf", {kDef}, kInt, index_of_item},
        {kList, "getLength", {}, kInt, count_of},
        {kList, "sort", {kLambda}, kVoid, [](Call c) { return sort_list(&c.machine, c.self, c.arguments[0]); }},
        {kSet, "remove", {kDef}, kBoolean, [](Call c) { return Value::of_bool(remove_key(c).has_value()); }},
        {kCollection, "size", {}, kInt, count_of},
        {kCollection, "isEmpty", {}, kBoolean, is_empty},
        {kCollection, "clear", {}, kVoid, clear},
        {kCollection, "forEach", {kLambda}, kVoid, for_each_element},
        {kCollection,
         "add",
         {kDef},
         kBoolean,
         [](Call c) { return Value::of_bool(c.machine.add(c.self, c.arguments[0])); }},
        {kCollection,
         "addAll",
         {kCollection},
         kBoolean,
         [](Call c) { return add_all(&c.machine, c.self, c.arguments[0]); }},
        {kCollection,
         "contains",
         {kDef},
         kBoolean,
         [](Call c) { return Value::of_bool(c.machine.contains(c.self, c.arguments[0])); }},
        {kCollection,
         "containsAll",
         {kCollection},
         kBoolean,
         [](Call c) {
             const auto is_contained = [&](Value element) { return c.machine.contains(c.self, element); };
             return Value::of_bool(std::ranges::all_of(c.machine.elements(c.arguments[0]), is_contained));
         }},
        {kCollection, "removeIf", {kLambda}, kBoolean, remove_if},
        {kCollection, "removeAll", {kCollection}, kBoolean, [](Call c) { return remove_listed(c, true); }},
        {kCollection, "retainAll", {kCollection}, kBoolean, [](Call c) { return remove_listed(c, false); }},
    };
    for (Method& method : map_methods()) methods.push_back(std::move(method));
    return methods;
}

}  // namespace sandstore::search::painless
