package main

import (
	"encoding/json"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

const patchedDocument = `{"a":[1,{"b":2},[3]],"b":{"":1,"a":{"b":"x"},"c/d":true,"e~f":[]},"c":"x","n":null}`

func jsonValue(d dice, depth int) any {
	if depth == 0 || d.oneIn(3) {
		return pick[any](d, nil, 1, 2, "x", true)
	}
	list, object := []any{}, map[string]any{}
	for n := d.Intn(3); n > 0; n-- {
		list = append(list, jsonValue(d, depth-1))
		object[d.word("a b c n")] = list[len(list)-1]
	}
	return pick[any](d, list, object, object)
}

func jsonPointer(d dice) any {
	if d.oneIn(12) {
		return pick[any](d, "", "a", "x/a", "/", nil, 1)
	}
	return d.word("/a /a /a /b /b /b/a /a/1 /a/2 /c /n /z") + d.words(1, "/0 /1 /3 /4 /- /-1 /-3 /-4 /-5 /+1 /01 /a /b / /c~1d /e~0f /~2 /z")
}

func patchOperation(d dice) any {
	if d.oneIn(60) {
		return pick[any](d, nil, 1, []any{})
	}
	operation := map[string]any{"op": d.word("add add remove replace move copy test"), "path": jsonPointer(d)}
	if operation["op"] == "move" || operation["op"] == "copy" {
		operation["from"] = jsonPointer(d)
	} else if !d.oneIn(6) {
		operation["value"] = jsonValue(d, 2)
	}
	if d.oneIn(40) {
		operation["op"] = pick[any](d, "Add", nil, 1)
	}
	return operation
}

// A rejected patch has the status with which the API server responds.
func jsonPatchCase(d dice) (input []string, result any, err error) {
	var operations []any
	for n := pick(d, 0, 1, 1, 1, 1, 1, 2, 2, 3); n > 0; n-- {
		operations = append(operations, patchOperation(d))
	}
	input = []string{patchedDocument, string(must(json.Marshal(operations)))}
	patch, err := jsonpatch.DecodePatch([]byte(input[1]))
	if err != nil {
		return input, 400, nil
	}
	// The library panics on some comparisons with null, so it has no result for them.
	defer func() {
		if recover() != nil {
			input = nil
		}
	}()
	patched, err := patch.Apply([]byte(input[0]))
	if err != nil {
		return input, 422, nil
	}
	return input, json.RawMessage(patched), nil
}

func mergePatchCase(d dice) ([]string, any, error) {
	object := func() string {
		return string(must(json.Marshal(map[string]any{"a": jsonValue(d, 3), d.word("b c"): jsonValue(d, 2)})))
	}
	input := []string{object(), object()}
	patched, err := jsonpatch.MergePatch([]byte(input[0]), []byte(input[1]))
	return input, json.RawMessage(patched), err
}
