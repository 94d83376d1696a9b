package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	patternAtoms = `a a b A k s é É ß σ 世 0 _ - ␣ . . ^ $ \b \B \A \z \d \D \w \W \s \S \n \. \x41 \x{e9} \101 \0 \_ \Qa.\E ` +
		`\pL \PL \p{Lu} \p{^Ll} \p{Letter} \p{ASCII} \p{Greek} \p{Han} \p{any} \p{Assigned} \p{LC} \p{Cn} \pN \pC \p{lowercase␣letter} ` +
		`[a-c] [^a] [é-ü] [^\pL\d] [[:alpha:]] [[:^lower:]] []a] [a-] [\W] [^\D] [\PLa] [^\x00-\x{10FFFF}] [A-Z\x{212a}] ` +
		`(?i) (?i) (?m) (?s) (?U) (?-i) () |`
	patternRepeats = `* + ? *? +? ?? {2} {0} {1,} {0,2} {1,3}? {2,}`
	patternDebris  = `( ) [ ] [^ { } \ (? (?P< (?< (?<n> > : - , * + ? \C \Z \E \Q \p \p{ \p{Foo} \x \x{ \8 \1 \é [: :] [:foo:] ` +
		`{1001} {1000} {2,1} {01} {,2} {99999999999} (?= (?P=n) (?i- (?-) (?#`
	patternTexts = "a a a b A B k K \u212a s \u017f é É ß ẞ σ ς Σ 世 0 7 ٣ _ - . ␣ \n \t \U0001F600 \u0378 \ufffd"
)

func pattern(d dice, depth int) (out string) {
	for n := 1 + d.Intn(3); n > 0; n-- {
		if depth > 0 && d.oneIn(3) {
			out += d.word(`( ( (?: (?i: (?s-i: (?P<n> (?<n>`) + pattern(d, depth-1) + ")"
		} else {
			out += d.word(patternAtoms)
		}
		if d.oneIn(3) {
			out += d.word(patternRepeats)
		}
		if d.oneIn(10) {
			out += d.word(patternDebris)
		}
	}
	return out
}

// The result has the matches in each text.
func patternCase(d dice) ([]string, any, error) {
	input := []string{pattern(d, 2), d.words(3, patternTexts), d.words(8, patternTexts), d.words(20, patternTexts)}
	compiled, err := regexp.Compile(input[0])
	if err != nil {
		return input, nil, err
	}
	var result [][]string
	for _, text := range input[1:] {
		result = append(result, append([]string{}, compiled.FindAllString(text, -1)...))
	}
	return input, result, nil
}

func rangesOf(table *unicode.RangeTable) string {
	var ranges []string
	for c := rune(0); c <= unicode.MaxRune; c++ {
		if first := c; unicode.Is(table, c) {
			for unicode.Is(table, c+1) {
				c++
			}
			ranges = append(ranges, strings.TrimSuffix(fmt.Sprintf("%x-%x", first, c), fmt.Sprintf("-%x", first)))
		}
	}
	return strings.Join(ranges, " ")
}

func printUnicodeTable() {
	fmt.Printf("# Unicode %s. `tools/dev conformance dialects --record` writes this file.\n", unicode.Version)
	fmt.Println("# The names of a class, and its ranges. The row without a name pairs each character with its next case.")
	tables := maps.Clone(unicode.Categories)
	maps.Copy(tables, unicode.Scripts)
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		names := []string{name}
		for _, alias := range slices.Sorted(maps.Keys(unicode.CategoryAliases)) {
			if unicode.CategoryAliases[alias] == name {
				names = append(names, alias)
			}
		}
		fmt.Printf("%s\t%s\n", strings.Join(names, " "), rangesOf(tables[name]))
	}
	var cases []string
	for c := rune(0); c <= unicode.MaxRune; c++ {
		if next := unicode.SimpleFold(c); next != c {
			cases = append(cases, fmt.Sprintf("%x-%x", c, next))
		}
	}
	fmt.Printf("\t%s\n", strings.Join(cases, " "))
}
