"""CRD validation rules, made from cel-spec's conformance data and the tests of Kubernetes' CEL libraries."""

import codecs
import collections
import json
import pathlib
import re

from harness import upstream

CEL_SPEC = "cel.dev/expr@v0.25.2"
TOKEN = re.compile(r"""#.*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\[[\w./]+\]|[\w.+-]+|[{}<>]""")
# Kubernetes declares none of the test suite's protobuf messages.
NEEDS_MESSAGES = re.compile(r"TestAllTypes|GlobalEnum|google\.protobuf\.\w+ *\{")


def module(name):
    return pathlib.Path(json.loads(upstream.go("mod", "download", "-json", name))["Dir"])


def parse_message(tokens):
    """Consumes a message in protobuf's text format. Returns the list of values of each field."""
    fields = collections.defaultdict(list)
    while tokens and (name := tokens.popleft()) not in "}>":
        if tokens[0][0] in "\"'":
            value = b""
            while tokens and tokens[0][0] in "\"'":
                value += unescape(tokens.popleft()[1:-1])
        elif (value := tokens.popleft()) in "{<":
            value = parse_message(tokens)
        fields[name].append(value)
    return fields


def unescape(text):
    def character(escape):
        return chr(int(escape[0][2:], 16)) if escape[0][1] in "uU" else escape[0].replace("\\?", "?")

    return codecs.escape_decode(re.sub(r"\\u\w{4}|\\U\w{8}|\\.", character, text).encode())[0]


def literal(value):
    """A cel.expr.Value as an expression. Raises KeyError for a message or an enum."""
    ((kind, (v,)),) = value.items()
    formats = {
        "null_value": lambda: "null",
        "bool_value": lambda: v.lower(),
        "int64_value": lambda: v,
        "uint64_value": lambda: v + "u",
        "double_value": lambda: f"double('{v}')",
        "string_value": lambda: json.dumps(v.decode(), ensure_ascii=False),
        "bytes_value": lambda: "b'" + "".join(f"\\x{byte:02x}" for byte in v) + "'",
        "type_value": lambda: v.decode(),
        "list_value": lambda: "[" + ", ".join(f"dyn({literal(x)})" for x in v["values"]) + "]",
        "map_value": lambda: "{" + ", ".join(map(map_entry, v["entries"])) + "}",
    }
    return formats[kind]()


def map_entry(entry):
    return f"dyn({literal(entry['key'][0])}): dyn({literal(entry['value'][0])})"


def rule_of(test):
    """A rule that holds if the test's expression has the expected value and type."""
    values = test["value"] or [v for typed in test["typed_result"] for v in typed["result"]]
    expected = literal(values[0]) if values else "true"
    rule = f"[dyn({test['expr'][0].decode()}\n)].all(v, {expected} == v && type(v) in [type({expected})])"
    for binding in test["bindings"]:
        rule = f"[{literal(binding['value'][0]['value'][0])}].all({binding['key'][0].decode()}, {rule})"
    return rule


def rules():
    for path in sorted(module(CEL_SPEC).glob("tests/simple/testdata/*.textproto")):
        tokens = collections.deque(token for token in TOKEN.findall(path.read_text()) if token[0] != "#")
        for section in parse_message(tokens)["section"]:
            for test in section["test"]:
                if not NEEDS_MESSAGES.search(str(test["expr"])) and not re.search("(object|enum)_value", str(test)):
                    yield rule_of(test)
    for path in sorted(module(f"k8s.io/apiserver@{upstream.LIBRARIES}").glob("pkg/cel/library/*_test.go")):
        for raw, quoted in re.findall(r'\bexpr: +(?:`([^`]*)`|"(.*)"),\n', path.read_text()):
            yield f"dyn({raw or unescape(quoted).decode()}) == true"
