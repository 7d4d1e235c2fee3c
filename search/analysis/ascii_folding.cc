// Folds Latin letters, digits and punctuation to ASCII: by Unicode's compatibility decomposition where there is one,
// and otherwise by a table.
#include <utf8proc.h>

#include <map>

#include "search/analysis/unicode.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

// Pairs of words: an ASCII text, and the characters that fold to it.
constexpr std::string_view kFoldings =
    "!! ‼ !? ⁉ \" «»“”„″‶❝❞❮❯ % ⁒ ' ‘’‚‛′‵‹›❛❜ ( ❨❪ (( ⸨ "
    ") ❩❫ )) ⸩ * ⁎ - ‐‑‒–—⁻₋ / ⁄ 0 ⓿ 1 ¹⓵❶➀➊ 10 ⓾❿➉➓ 11 ⓫ 12 ⓬ "
    "13 ⓭ 14 ⓮ 15 ⓯ 16 ⓰ 17 ⓱ 18 ⓲ 19 ⓳ 2 ²⓶❷➁➋ 20 ⓴ 3 ³⓷❸➂➌ 4 ⓸❹➃➍ "
    "5 ⓹❺➄➎ 6 ⓺❻➅➏ 7 ⓻❼➆➐ 8 ⓼❽➇➑ 9 ⓽❾➈➒ ; ⁏ < ❬❰ > ❭❱ ?! ⁈ "
    "?\? ⁇ A ƏȺᴀ AA Ꜳ AE Æᴁ AO Ꜵ AU Ꜷ AV ꜸꜺ AY Ꜽ B ƁƂɃʙᴃ C ƇȻʗᴄ "
    "D ÐĐƉƊƋᴅᴆꝹ E ƎƐɆᴇⱻ F ƑꜰꝻꟻ G ƓǤǥɢʛꝽꝾǧ H ĦʜⱧⱵ HV Ƕ I ƖƗɪᵻꟾ "
    "J Ɉᴊ K ƘᴋⱩꝀꝂꝄ L ŁȽʟᴌⱠⱢꝆꝈꞀĿ LL Ỻ M ƜᴍⱮꟽꟿ N ŊƝȠɴᴎ "
    "O ØƆƟᴏᴐꝊꝌ OE Œɶ OO Ꝏ OU Ȣᴕ P ƤᴘⱣꝐꝒꝔ Q ɊꝖꝘ R ɌʀʁᴙᴚⱤꝚꞂ S ꜱꞅ "
    "SS ẞ T ŦƬƮȾᴛꞆ TH ÞꝦ TZ Ꜩ U Ʉᴜᵾ V ƲɅᴠỼꝞꝨ VY Ꝡ W ǷᴡⱲ Y ƳɎʏỾ "
    "Z ƵȜȤᴢⱫꝢ [ ⁅❲ ] ⁆❳ ^ ‸ a ɐəɚᶏᶕⱥⱯẚ aa ꜳ ae æᴂ ao ꜵ au ꜷ av ꜹꜻ "
    "ay ꜽ b ƀƃɓᵬᶀ c ƈȼɕↄꜾꜿ d ðđƌȡɖɗᵭᶁᶑꝺ db ȸ dz ʣʥ "
    "e ǝɇɘɛɜɝɞʚᴈᶒᶓᶔⱸ f ƒᵮᶂꝼẛ g ɠɡᵷᵹᶃꝿ h ħɥɦʮʯⱨⱶ hv ƕ "
    "i ıɨᴉᵢᵼᶖ j ȷɉɟʄʝⱼ k ƙʞᶄⱪꝁꝃꝅ l łƚȴɫɬɭᶅⱡꝇꝉꞁŀ ll ỻ ls ʪ lz ʫ "
    "m ɯɰɱᵯᶆ n ŋƞȵɲɳᵰᶇŉ o øɔɵᴖᴗᶗⱺꝋꝍ oe œᴔ oo ꝏ ou ȣ "
    "p ƥᵱᵽᶈꝑꝓꝕꟼ q ĸɋʠꝗꝙ qp ȹ r ɍɼɽɾɿᵣᵲᵳᶉꝛꞃ s ȿʂᵴᶊẜẝꞄ ss ß "
    "t ŧƫƭȶʇʈᵵⱦ tc ʨ th þᵺꝧ ts ʦ tz ꜩ u ʉᵤᶙ ue ᵫ v ʋʌᵥᶌⱱⱴꝟ vy ꝡ w ƿʍⱳ "
    "x ᶍ y ƴɏʎỿ z ƶȝȥɀʐʑᵶᶎⱬꝣ { ❴ } ❵ ~ ⁓ ";

// The blocks in which a decomposition counts. Elsewhere it would change symbols such as the trade mark sign.
constexpr std::pair<char32_t, char32_t> kFoldedBlocks[] = {
    {0xC0, 0x24F}, {0x1E00, 0x1EFF}, {0x2070, 0x2094}, {0x2460, 0x24FF}, {0xFB00, 0xFB06}, {0xFF01, 0xFF5E},
};

std::map<char32_t, std::string> make_foldings() {
    std::map<char32_t, std::string> foldings;
    const std::vector<std::string> words = split_list(kFoldings, ' ');
    for (size_t pair = 0; pair + 1 < words.size(); pair += 2) {
        const std::string& characters = words[pair + 1];
        for (size_t at = 0; at < characters.size();) foldings.emplace(next_character(characters, &at), words[pair]);
    }
    constexpr auto kOptions = static_cast<utf8proc_option_t>(UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT | UTF8PROC_STRIPMARK);
    for (const auto& [first, last] : kFoldedBlocks) {
        for (char32_t character = first; character <= last; ++character) {
            int32_t parts[8];
            const auto count = utf8proc_decompose_char(static_cast<int32_t>(character), parts, 8, kOptions, nullptr);
            std::string folded;
            for (int at = 0; at < count && at < 8; ++at) {
                const auto found = foldings.find(static_cast<char32_t>(parts[at]));
                if (found != foldings.end()) {
                    folded += found->second;
                } else {
                    append_character(&folded, static_cast<char32_t>(parts[at]));
                }
            }
            if (!folded.empty() && is_all_ascii(folded)) foldings.emplace(character, folded);
        }
    }
    return foldings;
}

}  // namespace

void append_ascii_folded(std::string_view text, std::string* out) {
    static const std::map<char32_t, std::string> foldings = make_foldings();
    for (size_t at = 0; at < text.size();) {
        const char32_t character = next_character(text, &at);
        const auto found = character < 0x80 ? foldings.end() : foldings.find(character);
        if (found != foldings.end()) {
            *out += found->second;
        } else {
            append_character(out, character);
        }
    }
}

}  // namespace sandstore::search
