#include "search/analysis/regex_program.h"

#include <algorithm>
#include <array>
#include <deque>

#include "search/analysis/token.h"
#include "search/analysis/unicode.h"
#include "search/analysis/unicode_data.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kRegexStepWork = 8;  // One instruction takes about as long as scanning so many bytes.
constexpr size_t kRegexKeptSlotsMax = 64 << 10;

// The memory of one thread's searches, which therefore allocate nothing.
struct RegexMemory {
    struct Pending {
        uint32_t address;
        uint32_t empty_rounds;  // The innermost open rounds that have read nothing yet. kNoOffset: restore a slot.
        uint32_t slot_value;
    };
    // A list holds the live alternatives by priority, each as an address followed by its slots.
    struct Level {
        std::vector<uint32_t> current;
        std::vector<uint32_t> next;
        std::vector<Pending> pending;
    };

    std::deque<Level> levels;       // By the depth of look-arounds.
    std::vector<uint64_t> visited;  // For each address and number of empty rounds, the last list that reached it.
    uint64_t lists = 0;
};

bool is_line_terminator(char32_t character, bool is_only_lf) {
    if (character == '\n') return true;
    return !is_only_lf && (character == '\r' || character == 0x85 || character == 0x2028 || character == 0x2029);
}

bool is_nonspacing_mark(char32_t character) {
    return character >= 0x80 && category_of(character) == UTF8PROC_CATEGORY_MN;
}

// One search, or one look-around within it.
class RegexRun {
 public:
    using Operation = RegexProgram::Operation;
    enum class Goal : uint8_t { kFirst, kWhole, kAhead, kBehind };

    RegexRun(const RegexProgram& program, std::string_view text, AnalysisWork* work, RegexMemory* memory, size_t depth)
        : program_(program),
          text_(text),
          work_(work),
          memory_(*memory),
          depth_(depth),
          level_(depth < memory->levels.size() ? memory->levels[depth] : memory->levels.emplace_back()),
          slot_count_(depth == 0 ? 2 * (program.group_count + 1) : 0) {}

    bool run(uint32_t entry, size_t start, Goal goal, std::span<uint32_t> found) {
        bool has_match = false;
        level_.current.clear();
        list_ = ++memory_.lists;
        for (size_t at = start;;) {
            if (!has_match && (goal == Goal::kFirst || at == start)) {
                if (goal == Goal::kFirst && level_.current.empty()) skip_to_candidate(&at);
                std::fill_n(slots_.begin(), slot_count_, RegexProgram::kNoOffset);
                follow(entry, at, &level_.current);
            }
            const bool is_at_end = at == (goal == Goal::kBehind ? 0 : text_.size());
            size_t after = at;
            const char32_t character = is_at_end               ? 0
                                       : goal == Goal::kBehind ? read_backwards(&after)
                                                               : next_character(text_, &after);
            level_.next.clear();
            list_ = ++memory_.lists;
            for (size_t index = 0; index < level_.current.size(); index += 1 + slot_count_) {
                const uint32_t* const alternative = &level_.current[index];
                const RegexProgram::Instruction& instruction = program_.instructions[*alternative];
                if (instruction.operation == Operation::kMatch) {
                    if (goal == Goal::kWhole && !is_at_end) continue;
                    std::copy_n(alternative + 1, slot_count_, found.begin());
                    has_match = true;
                    break;  // The remaining alternatives have a lower priority.
                }
                if (is_at_end || !program_.sets[instruction.first].contains(character)) continue;
                std::copy_n(alternative + 1, slot_count_, slots_.begin());
                follow(*alternative + 1, after, &level_.next);
            }
            work_->add(kRegexStepWork * std::exchange(steps_, 1) + level_.next.size());
            level_.current.swap(level_.next);
            const bool can_start = goal == Goal::kFirst && !has_match;
            if (is_at_end || (level_.current.empty() && !can_start) || (has_match && depth_ > 0)) return has_match;
            at = after;
        }
    }

 private:
    void skip_to_candidate(size_t* at) {
        const size_t from = *at;
        while (*at < text_.size() && !program_.first_bytes[static_cast<uint8_t>(text_[*at])]) ++*at;
        work_->add(*at - from);
        list_ = ++memory_.lists;
    }

    // Appends to `list` each instruction that reads or matches, and that `address` leads to without reading.
    void follow(uint32_t address, size_t at, std::vector<uint32_t>* list) {
        level_.pending.assign(1, {address, 0, 0});
        while (!level_.pending.empty()) {
            RegexMemory::Pending state = level_.pending.back();
            level_.pending.pop_back();
            if (state.empty_rounds == RegexProgram::kNoOffset) {
                slots_[state.address] = state.slot_value;
                continue;
            }
            while (step(&state, at, list)) ++steps_;
        }
    }

    // Runs one instruction, and returns whether the alternative continues.
    bool step(RegexMemory::Pending* state, size_t at, std::vector<uint32_t>* list) {
        const uint32_t address = state->address++;
        const auto& [operation, first, second] = program_.instructions[address];
        const bool stops = operation == Operation::kCharacter || operation == Operation::kMatch;
        uint64_t& visited = memory_.visited[address * (program_.round_depth + 1) + (stops ? 0 : state->empty_rounds)];
        if (std::exchange(visited, list_) == list_) return false;
        switch (operation) {
            case Operation::kCharacter:
            case Operation::kMatch:
                list->push_back(address);
                list->insert(list->end(), slots_.begin(), slots_.begin() + slot_count_);
                ++steps_;
                return false;
            case Operation::kSplit:
                level_.pending.push_back({second, state->empty_rounds, 0});
                [[fallthrough]];
            case Operation::kJump:
                state->address = first;
                return true;
            case Operation::kSave:
                level_.pending.push_back({first, RegexProgram::kNoOffset, slots_[first]});
                slots_[first] = static_cast<uint32_t>(at);
                return true;
            case Operation::kEnterRound:
                ++state->empty_rounds;
                return true;
            case Operation::kLeaveRound:
                if (state->empty_rounds > 0) *state = {first, state->empty_rounds - 1, 0};
                return true;
            case Operation::kLookAhead:
            case Operation::kLookBehind: {
                state->address = first;
                const Goal goal = operation == Operation::kLookAhead ? Goal::kAhead : Goal::kBehind;
                return RegexRun(program_, text_, work_, &memory_, depth_ + 1).run(address + 1, at, goal, {}) !=
                       (second != 0);
            }
            default:
                return holds(program_.instructions[address], at);
        }
    }

    bool holds(const RegexProgram::Instruction& condition, size_t at) {
        const bool is_at_end = at == text_.size();
        const bool is_only_lf = condition.first != 0;
        const bool splits_crlf = !is_only_lf && at > 0 && text_.substr(at - 1, 2) == "\r\n";
        size_t before = at;
        size_t after = at;
        const char32_t next = is_at_end ? 0 : next_character(text_, &after);
        switch (condition.operation) {
            case Operation::kNotBefore:
                return is_at_end || !program_.sets[condition.first].contains(next);
            case Operation::kTextStart:
                return at == 0;
            case Operation::kLineStart:
                return !is_at_end && !splits_crlf &&
                       (at == 0 || is_line_terminator(read_backwards(&before), is_only_lf));
            case Operation::kLastLineEnd:
                if (after != text_.size() && text_.substr(at) != "\r\n") return false;
                [[fallthrough]];
            case Operation::kLineEnd:
                return is_at_end || (!splits_crlf && is_line_terminator(next, is_only_lf));
            case Operation::kWordBoundary: {
                const CharacterSet& words = program_.sets[condition.first];
                const bool is_boundary =
                    (at > 0 && ends_in_word(at, words)) != (!is_at_end && ends_in_word(after, words));
                return is_boundary != (condition.second != 0);
            }
            default:
                return is_at_end;
        }
    }

    // Whether the character before `end` is part of a word. Marks are, if they belong to a letter or a digit.
    bool ends_in_word(size_t end, const CharacterSet& words) {
        char32_t character = read_backwards(&end);
        if (words.contains(character)) return true;
        if (!is_nonspacing_mark(character)) return false;
        for (; end > 0 && is_nonspacing_mark(character); ++steps_) character = read_backwards(&end);
        return (character_classes(character) & (kLetterClass | kDigitClass)) != 0;
    }

    char32_t read_backwards(size_t* at) const {
        do --*at;
        while (*at > 0 && is_continuation_byte(text_[*at]));
        size_t start = *at;
        return next_character(text_, &start);
    }

    const RegexProgram& program_;
    std::string_view text_;
    AnalysisWork* work_;
    RegexMemory& memory_;
    size_t depth_;
    RegexMemory::Level& level_;
    size_t slot_count_;
    std::array<uint32_t, 2 * (RegexProgram::kGroupsMax + 1)> slots_{};
    uint64_t list_ = 0;   // The number of the list that follow() is filling.
    uint64_t steps_ = 1;  // Not yet added to `work_`.
};

}  // namespace

bool RegexProgram::search(std::string_view text, size_t from, bool is_whole, std::span<uint32_t> slots,
                          AnalysisWork* work) const {
    thread_local RegexMemory memory;
    if (!memory.levels.empty() && memory.levels[0].current.capacity() > kRegexKeptSlotsMax) memory = {};
    memory.visited.resize(std::max(memory.visited.size(), instructions.size() * (round_depth + 1)));
    return RegexRun(*this, text, work, &memory, 0)
        .run(0, from, is_whole ? RegexRun::Goal::kWhole : RegexRun::Goal::kFirst, slots);
}

}  // namespace sandstore::search
