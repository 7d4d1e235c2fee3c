// RegexProgram::compile(): from the syntax tree to instructions.
#include <algorithm>

#include "search/analysis/regex_tree.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr size_t kRegexStatesMax = 60'000;  // Instructions, times the depth of rounds. It bounds the memory.

class RegexCompiler {
 public:
    using Kind = RegexNode::Kind;
    using Operation = RegexProgram::Operation;

    RegexCompiler(std::string_view pattern, RegexProgram* program)
        : pattern_(pattern), program_(*program), code_(program->instructions) {}

    void compile(const RegexNode& root) {
        emit({Operation::kSave, 0});
        add(root);
        emit({Operation::kSave, 1});
        emit({Operation::kMatch});
        find_first_bytes();
    }

 private:
    static bool may_be_empty(const RegexNode& node) {
        if (node.kind == Kind::kInstruction) return node.instruction.operation != Operation::kCharacter;
        if (node.kind == Kind::kChoice) return std::ranges::any_of(node.children, may_be_empty);
        if (node.kind == Kind::kLookAround || (node.kind == Kind::kRepetition && node.count_min == 0)) return true;
        return std::ranges::all_of(node.children, may_be_empty);
    }

    uint32_t here() const { return static_cast<uint32_t>(code_.size()); }
    uint32_t emit(RegexProgram::Instruction instruction) {
        code_.push_back(instruction);
        if (code_.size() * (program_.round_depth + 1) > kRegexStatesMax)
            unsupported("the regular expression [", pattern_, "], which has too many repetitions");
        return here() - 1;
    }

    void add(const RegexNode& node) {
        switch (node.kind) {
            case Kind::kSequence:
                for (size_t at = 0; at < node.children.size(); ++at)
                    add(node.children[is_backwards_ ? node.children.size() - 1 - at : at]);
                return;
            case Kind::kChoice:
                return add_choice(node);
            case Kind::kInstruction:
                emit(node.instruction);
                return;
            case Kind::kGroup:
                emit({Operation::kSave, 2 * node.instruction.first});
                add(node.children[0]);
                emit({Operation::kSave, 2 * node.instruction.first + 1});
                return;
            case Kind::kRepetition:
                return add_repetition(node);
            case Kind::kLookAround:
                const uint32_t start = emit(node.instruction);
                const bool outer = std::exchange(is_backwards_, node.instruction.operation == Operation::kLookBehind);
                add(node.children[0]);
                is_backwards_ = outer;
                emit({Operation::kMatch});
                code_[start].first = here();
        }
    }

    void add_choice(const RegexNode& node) {
        std::vector<uint32_t> jumps;
        for (size_t at = 0; at + 1 < node.children.size(); ++at) {
            const uint32_t split = emit({Operation::kSplit, here() + 1});
            add(node.children[at]);
            jumps.push_back(emit({Operation::kJump}));
            code_[split].second = here();
        }
        add(node.children.back());
        for (const uint32_t jump : jumps) code_[jump].first = here();
    }

    // Each round is a copy of the body. Without an upper bound, the last copy is a loop.
    void add_repetition(const RegexNode& node) {
        const RegexNode& body = node.children[0];
        const bool is_unbounded = node.count_max == RegexNode::kUnbounded;
        const bool marks_rounds = may_be_empty(body);
        const uint32_t rounds = is_unbounded ? std::max(node.count_min, 1U) : node.count_max;
        std::vector<uint32_t> splits;
        std::vector<uint32_t> leaves;
        depth_ += marks_rounds ? 1 : 0;
        program_.round_depth = std::max(program_.round_depth, depth_);
        for (uint32_t round = 0; round < rounds; ++round) {
            if (round >= node.count_min) splits.push_back(emit({Operation::kSplit, here() + 1}));
            const uint32_t start = here();
            if (marks_rounds) emit({Operation::kEnterRound});
            add(body);
            if (marks_rounds) leaves.push_back(emit({Operation::kLeaveRound}));
            if (is_unbounded && round + 1 == rounds) splits.push_back(emit({Operation::kSplit, start}));
        }
        depth_ -= marks_rounds ? 1 : 0;
        uint32_t exit = here();
        if (node.greed == RegexNode::Greed::kPossessive) {  // It ends early only where it cannot continue.
            const uint32_t jump = is_unbounded ? 0 : emit({Operation::kJump});
            exit = emit({Operation::kNotBefore, body.instruction.first});
            if (!is_unbounded) code_[jump].first = here();
        }
        for (const uint32_t leave : leaves) code_[leave].first = exit;
        for (const uint32_t split : splits) {
            code_[split].second = exit;
            if (node.greed == RegexNode::Greed::kLazy) std::swap(code_[split].first, code_[split].second);
        }
    }

    // Takes every condition as true.
    void find_first_bytes() {
        std::vector<bool> is_seen(code_.size());
        std::vector<uint32_t> pending = {0};
        while (!pending.empty()) {
            const uint32_t address = pending.back();
            pending.pop_back();
            if (is_seen[address]) continue;
            is_seen[address] = true;
            const auto [operation, first, second] = code_[address];
            if (operation == Operation::kMatch) {
                program_.first_bytes.set();
            } else if (operation == Operation::kCharacter) {
                add_first_bytes(program_.sets[first]);
            } else if (operation == Operation::kSplit) {
                pending.insert(pending.end(), {first, second});
            } else if (operation == Operation::kLeaveRound) {
                pending.insert(pending.end(), {first, address + 1});
            } else {
                const bool jumps = operation == Operation::kJump || operation == Operation::kLookAhead ||
                                   operation == Operation::kLookBehind;
                pending.push_back(jumps ? first : address + 1);
            }
        }
    }

    void add_first_bytes(const CharacterSet& set) {
        const bool exceeds_ascii = !set.ranges().empty() && set.ranges().back().second >= 0x80;
        for (char32_t byte = 0; byte < program_.first_bytes.size(); ++byte) {
            if (byte < 0x80 ? set.contains(byte) : exceeds_ascii && byte >= 0xC0) program_.first_bytes.set(byte);
        }
    }

    std::string_view pattern_;
    RegexProgram& program_;
    std::vector<RegexProgram::Instruction>& code_;
    uint32_t depth_ = 0;  // Of the rounds that enclose the next instruction.
    bool is_backwards_ = false;
};

}  // namespace

RegexProgram RegexProgram::compile(std::string_view pattern, std::string_view flags) {
    RegexProgram program;
    const RegexNode root = parse_java_regex(pattern, flags, &program);
    RegexCompiler(pattern, &program).compile(root);
    return program;
}

}  // namespace sandstore::search
