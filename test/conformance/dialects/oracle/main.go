// The oracle generates inputs, and records what the libraries of Kubernetes make of them.
//
//	oracle DIRECTORY SEED COUNT    writes DIALECT.jsonl.gz for each dialect
//	oracle unicode                 prints api/schema/pattern/unicode.tsv
//
// Each line is [[INPUT...], RESULT]. The result for a rejected input is {"error": TEXT}.
package main

import (
	"compress/gzip"
	"encoding/json"
	"math/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A dialect generates one input, and returns it with the library's result.
type dialect func(d dice) (input []string, result any, err error)

var dialects = map[string]dialect{
	"cel": celCase, "certificates": chainCase, "cron": cronCase, "field-selectors": fieldSelectorCase,
	"formats": formatCase, "json-patch": jsonPatchCase, "label-selectors": labelSelectorCase,
	"merge-patch": mergePatchCase, "patterns": patternCase, "pem": pemCase, "quantities": quantityCase,
	"urls": urlCase, "yaml": yamlCase,
}

type dice struct{ *rand.Rand }

func pick[T any](d dice, choices ...T) T { return choices[d.Intn(len(choices))] }

func (d dice) oneIn(n int) bool { return d.Intn(n) == 0 }

// word picks one of the words of a text. In them, "␣" is a space, and "∅" is nothing.
func (d dice) word(words string) string {
	return strings.NewReplacer("␣", " ", "∅", "").Replace(pick(d, strings.Split(words, " ")...))
}

// words joins up to `most` of them.
func (d dice) words(most int, words string) (out string) {
	for n := d.Intn(most + 1); n > 0; n-- {
		out += d.word(words)
	}
	return out
}

// mutate returns one of the samples, often with characters removed or words inserted.
func (d dice) mutate(samples, words string) string {
	text := []rune(d.word(samples))
	for n := d.Intn(3); n > 0; n-- {
		at := d.Intn(len(text) + 1)
		end := min(at+d.Intn(2), len(text))
		text = []rune(string(text[:at]) + d.words(1, words) + string(text[end:]))
	}
	return string(text)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func record(path string, generate dialect, d dice, count int) {
	file := must(os.Create(path))
	zipped := must(gzip.NewWriterLevel(file, gzip.BestCompression))
	lines := json.NewEncoder(zipped)
	for range count {
		input, result, err := generate(d)
		if err != nil {
			result = map[string]string{"error": err.Error()}
		}
		if input != nil {
			check(lines.Encode([]any{input, result}))
		}
	}
	check(zipped.Close())
	check(file.Close())
}

func main() {
	if os.Args[1] == "unicode" {
		printUnicodeTable()
		return
	}
	seed, count := must(strconv.ParseInt(os.Args[2], 10, 64)), must(strconv.Atoi(os.Args[3]))
	for name, generate := range dialects {
		// Certificates are large, and signing them is slow.
		share := max(1, map[string]int{"certificates": 5}[name])
		record(filepath.Join(os.Args[1], name+".jsonl.gz"), generate, dice{rand.New(rand.NewSource(seed))}, count/share)
	}
}
