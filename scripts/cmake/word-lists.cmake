# Generates the functions of search/analysis/word_lists.h from the data in Lucene's analyzers (Debian's
# liblucene8-java). No Java code is run.
#   cmake -DJAR=<lucene-analyzers-common.jar> -DOUTPUT=<file> -P word-lists.cmake
cmake_minimum_required(VERSION 3.25)

# Other words would give other terms, and queries would then miss the documents of existing indices.
set(expected_hash b327a9b898223ece0b46cabd13ae42ff8ceffde5e521b8b1162fcc2c84c0315a)

set(folder ${OUTPUT}.files)
file(ARCHIVE_EXTRACT INPUT ${JAR} DESTINATION ${folder} PATTERNS "*/stopwords.txt" "*_stop.txt" "*/KStem*.class")
set(data ${folder}/org/apache/lucene/analysis)

set(stop_words "")
foreach(entry arabic:ar armenian:hy basque:eu bengali:bn brazilian:br bulgarian:bg catalan:ca cjk:cjk czech:cz
        danish dutch estonian:et finnish french galician:gl german greek:el hindi:hi hungarian indonesian:id irish:ga
        italian latvian:lv lithuanian:lt norwegian persian:fa portuguese romanian:ro russian sorani:ckb spanish swedish
        thai:th turkish:tr)
    if(entry MATCHES "(.*):(.*)")  # One entry a line.
        set(language ${CMAKE_MATCH_1})
        file(READ ${data}/${CMAKE_MATCH_2}/stopwords.txt words)
        string(REGEX REPLACE "\n#[^\n]*" "" words "\n${words}")
        string(REGEX REPLACE "[ \t\n]*\n[ \t\n]*" "," words "${words}\n")
    else()  # Snowball's format.
        set(language ${entry})
        file(READ ${data}/snowball/${entry}_stop.txt words)
        string(REGEX REPLACE "\\|[^\n]*" "" words "${words}")
        string(REGEX REPLACE "[ \t\n]+" "," words "\n${words}\n")
    endif()
    # Lucene 9, which OpenSearch 2 has, corrected these two lists.
    if(language STREQUAL "finnish")
        string(REPLACE ",tallä," ",tällä," words "${words}")
        string(REPLACE ",tuotä," ",tuota," words "${words}")
    elseif(language STREQUAL "french")
        foreach(word as aura auras avions est fût sommes son été étés)
            string(REPLACE ",${word}," "," words "${words}")
        endforeach()
    endif()
    string(APPEND stop_words "    if (language == \"${language}\") return R\"(${words})\";\n")
endforeach()

# KStem's head words are the text constants of eight classes: tag 1, a length, and letters. They stay in hexadecimal.
set(head_words "")
foreach(number RANGE 1 8)
    file(READ ${data}/en/KStemData${number}.class code HEX)
    string(REGEX REPLACE "(..)" " \\1" code "${code}")
    string(REGEX MATCHALL " 01 00 [01].( 6[1-9a-f]| 7[0-9a])+( [2-7].)?" words "${code}")
    list(APPEND head_words ${words})
endforeach()
list(TRANSFORM head_words REPLACE "^ 01 00 .." "")
list(FILTER head_words INCLUDE REGEX "^( 6[1-9a-f]| 7[0-9a])+$")
list(SORT head_words)
list(REMOVE_DUPLICATES head_words)
string(REPLACE " " "\\x" head_words "${head_words}")

# Its other entries are arrays in a class. First, the constant pool (JVM specification, section 4.4).
set(class ${data}/en/KStemmer.class)
macro(read_number variable at size)
    file(READ ${class} ${variable} OFFSET ${at} LIMIT ${size} HEX)
    math(EXPR ${variable} "0x${${variable}}")
endmacro()
read_number(count 8 2)
math(EXPR last "${count} - 1")
set(offset 10)
foreach(index RANGE 1 ${last})
    read_number(tag ${offset} 1)
    math(EXPR offset "${offset} + 1")
    read_number(value ${offset} 2)
    set(size 4)
    if(tag EQUAL 1)  # Text.
        math(EXPR offset "${offset} + 2")
        file(READ ${class} text_${index} OFFSET ${offset} LIMIT ${value})
        set(size ${value})
    elseif(tag EQUAL 7 OR tag EQUAL 8)  # A class or a string, which refers to a text.
        set(target_${index} ${value})
        set(size 2)
    elseif(tag EQUAL 15)  # A method handle.
        set(size 3)
    endif()
    math(EXPR offset "${offset} + ${size}")
endforeach()

# Then the instructions that store a string in an array: dup, the position, ldc, aastore. A second aastore ends a pair
# of a word and its root. The exceptions come before the pairs, and more head words follow them.
file(READ ${class} code OFFSET ${offset} HEX)
string(REGEX REPLACE "(..)" " \\1" code "${code}")
set(store " 59 (0[3-8]|10 ..|11 .. ..) (12 (..)|13 (..) (..)) 53( 53)?")
string(REGEX MATCHALL "${store}" stores "${code}")
set(exceptions "")
set(roots "")
set(target exceptions)
foreach(instructions IN LISTS stores)
    string(REGEX MATCH "${store}" instructions "${instructions}")
    math(EXPR index "0x${CMAKE_MATCH_3}${CMAKE_MATCH_4}${CMAKE_MATCH_5}")
    string(STRIP "${text_${target_${index}}}" word)
    if(CMAKE_MATCH_6)
        list(POP_BACK ${target} variant)
        list(APPEND roots ${variant} ${word})
        set(target head_words)
    else()
        list(APPEND ${target} ${word})
    endif()
endforeach()
file(REMOVE_RECURSE ${folder})

string(SHA256 hash "${stop_words} ${head_words} ${exceptions} ${roots}")
if(NOT hash STREQUAL expected_hash)
    message(FATAL_ERROR "The word lists in ${JAR} differ from those of Lucene 8.7 and 8.8 (SHA-256 ${hash}). "
                        "Set LUCENE_ANALYZERS_JAR to lucene-analyzers-common of such a version.")
endif()

file(WRITE ${OUTPUT} "// Generated by scripts/cmake/word-lists.cmake.
#include \"search/analysis/word_lists.h\"

#pragma GCC diagnostic ignored \"-Woverlength-strings\"

std::string_view sandstore::search::stop_words_of(std::string_view language) {
${stop_words}    return {};
}

sandstore::search::KrovetzWords sandstore::search::krovetz_words() {
    return {\"${head_words}\",
            \"${exceptions}\",
            \"${roots}\"};
}
")
