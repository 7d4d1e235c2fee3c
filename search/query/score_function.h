// The functions of a function_score query: each gives a document a number, from its columns.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "search/mapping/geo.h"
#include "search/query/builder.h"
#include "search/query/document_script.h"
#include "search/query/matcher.h"

namespace sandstore::search::queries {

// A hit with at least this score may have no valid one. Weight::explain() then throws the reason.
inline constexpr float kSuspectScoreMin = 1e30F;

struct ScoreFunction {
    enum class Kind : uint8_t { kGauss, kExp, kLinear, kFieldValue, kRandom, kOne, kScript };
    enum class Modifier : uint8_t { kNone, kLog, kLog1p, kLog2p, kLn, kLn1p, kLn2p, kSquare, kSqrt, kReciprocal };
    enum class Mode : uint8_t { kMin, kMax, kAvg, kSum, kMedian };  // Combines the distances of a document's values.
    enum class Column : uint8_t { kNone, kIntegers, kFloating, kPoints, kStrings, kIds, kSeqNos };

    // `name` is a key such as "gauss". Throws 400. Without a mapping it checks only the syntax.
    static ScoreFunction parse(std::string_view name, const Json& body, const QueryBuilder& builder);

    Kind kind = Kind::kOne;
    std::optional<float> weight;
    std::string name;  // `_name`, for explanations.
    std::string field;
    Column column = Column::kNone;

    // Of the decay functions.
    Mode mode = Mode::kMin;
    double origin = 0;
    GeoPoint origin_point;
    double offset = 0;
    double rate = 0;  // The constant of the curve, from `scale` and `decay`.

    // Of field_value_factor.
    Modifier modifier = Modifier::kNone;
    float factor = 1;
    std::optional<double> missing;

    // Of random_score.
    int64_t seed = 0;
    uint64_t salt = 0;

    IndexScript script;  // Of script_score.
};

// Computes one function in one segment. For one thread; the arguments must outlive it.
class FunctionReader {
 public:
    FunctionReader(const ScoreFunction& function, uint32_t level, Workspace* workspace);

    // These include the weight. If the document lacks a required value or the result is negative, value() returns NaN
    // and explain() throws 400. value() defers a script's failure to the Workspace. `score` is that of the query.
    double value(DocId doc, float score);
    Json explain(DocId doc, float score);

 private:
    double unweighted(DocId doc, float score);
    double script_value(DocId doc, float score);
    double field_value(DocId doc, bool throws);
    double random_value(DocId doc);
    double distance(DocId doc);
    std::string describe_distance(DocId doc);
    double number_of(int64_t stored) const;

    const ScoreFunction& function_;
    Workspace* workspace_;
    std::unique_ptr<DocumentScript> script_;
    NumericColumn numbers_;
    StringColumn strings_;
    std::vector<double> distances_;
};

// The position of `value` in `names`, ignoring case. Throws 400, naming the parameter `what`.
size_t parse_choice(std::string_view what, const Json& value, std::span<const std::string_view> names);

inline constexpr std::string_view kModifierNames[] = {"none", "log",  "log1p",  "log2p", "ln",
                                                      "ln1p", "ln2p", "square", "sqrt",  "reciprocal"};

}  // namespace sandstore::search::queries
