"""Random rules in the Common Expression Language for a schema: most of them fit its types."""
import re

from conformance.schemas import WORDS

RESERVED = {"in", "true", "false", "null", "namespace", "package", "for", "if", "else", "loop", "import", "var", "void", "while", "function", "return", "let", "const", "break",
            "continue", "as"}
ESCAPES = (("__", "__underscores__"), (".", "__dot__"), ("-", "__dash__"), ("/", "__slash__"))


def escaped(name):
    if name in RESERVED:
        return f"__{name}__"
    for plain, word in ESCAPES:
        name = name.replace(plain, word)
    return name


class Rules:
    def __init__(self, dice):
        self.dice = dice

    def chance(self, p):
        return self.dice.random() < p

    def add(self, schema, root=True):
        """Gives some of the schemas below rules."""
        if self.chance(0.5 if root else 0.12):
            schema["x-kubernetes-validations"] = [self.rule(schema) for _ in range(self.dice.randint(1, 2))]
        for below in (*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")):
            if isinstance(below, dict):
                self.add(below, False)

    def rule(self, schema):
        text = self.condition("self", schema, 2)
        out = {"rule": text}
        if self.chance(0.15):
            out["rule"] = self.dice.choice(["self == oldSelf", f"{text} || self != oldSelf", "oldSelf.hasValue() ? self == oldSelf.value() : true", "oldSelf == null || " + text])
            if "hasValue" in out["rule"] or self.chance(0.1):
                out["optionalOldSelf"] = True
        if self.chance(0.25):
            out["message"] = self.dice.choice(["is wrong", " blanks around ", "two\nlines", " "])
        if self.chance(0.15):
            out["messageExpression"] = self.dice.choice(["'is ' + string(self)", "'wrong'", "1", "''", "'a' + 'b' + string(1 + 1)", "string(self.a)", "'%s and %d'.format(['a', 1])"])
        if self.chance(0.2):
            out["reason"] = self.dice.choice(["FieldValueInvalid", "FieldValueForbidden", "FieldValueRequired", "FieldValueDuplicate", "Nonsense"])
        if self.chance(0.15) and schema.get("properties"):
            out["fieldPath"] = self.dice.choice([f".{name}" if re.match(r"^\w+$", name) else f"['{name}']" for name in schema["properties"]] + [".none", "a"])
        return out

    def condition(self, at, schema, depth):
        """A text of type bool about the value at `at`."""
        if depth > 0 and self.chance(0.25):
            one, other = (self.condition(at, schema, depth - 1) for _ in range(2))
            return self.dice.choice([f"{one} && {other}", f"{one} || {other}", f"!({one})", f"({one}) ? {other} : true", f"[{one}, {other}].all(x, x)", f"({one}) == ({other})"])
        if self.chance(0.02):
            return self.dice.choice([f"{at}.none", f"{at} +", "1", f"none({at})", f"{at} == 'a'", f"{at} > 1", f"size({at}) > 0", f"{at} == null", f"type({at}) == string", f"dyn({at}) == 1"])
        if schema.get("x-kubernetes-int-or-string"):
            return self.dice.choice([f"type({at}) == int ? {at} < 5 : {at} == '50%'", f"{at} == 1", f"{at} != 'a'", f"string({at}) != ''"])
        if schema.get("x-kubernetes-embedded-resource"):
            return self.dice.choice([f"{at}.kind == 'Pod'", f"has({at}.metadata.name)", f"{at}.apiVersion.startsWith('v')", f"has({at}.spec)"])
        make = {"string": self.of_text, "integer": self.of_whole, "number": self.of_number, "boolean": lambda a, s, d: self.dice.choice([a, f"!{a}", f"{a} == true", f"string({a}) == 'true'"]),
                "array": self.of_list, "object": self.of_object}.get(schema.get("type"))
        return make(at, schema, depth) if make else self.dice.choice([f"{at} == 1", "true"])

    def of_text(self, at, schema, _depth):
        word = self.dice.choice([repr(w) for w in WORDS if "\n" not in w])
        if schema.get("format") in ("date", "date-time"):
            return self.dice.choice([f"{at}.getFullYear() == 2020", f"{at} > timestamp('2020-01-01T00:00:00Z')", f"{at}.getMonth('Europe/Berlin') < 6", f"string({at}) != ''", f"{at} == {word}",
                                     f"{at} - {at} == duration('0s')", f"{at} + duration('1h') > {at}"])
        if schema.get("format") == "duration":
            return self.dice.choice([f"{at} < duration('1h')", f"{at}.getSeconds() > 5", f"{at}.getHours() > 1", f"string({at}) == '5s'"])
        if schema.get("format") == "byte":
            return self.dice.choice([f"size({at}) < 3", f"{at} == b'abc'", f"string({at}) == 'abc'", f"{at}.size() > 0"])
        n = self.dice.randrange(4)
        return self.dice.choice([
            f"{at}.size() < {n}", f"{at}.startsWith({word})", f"{at}.endsWith({word})", f"{at}.contains({word})", f"{at}.matches('^[a-z]*$')", f"{at} == {word}", f"{at} in ['a', {word}]", f"{at} < {word}",
            f"{at}.lowerAscii() == {at}", f"{at}.upperAscii() != {word}", f"{at}.split('b').size() > 1", f"{at}.split('', {n}).size() > 1", f"{at}.substring({n}) == {word}", f"{at}.indexOf({word}) == {n}",
            f"{at}.lastIndexOf('b') > 0", f"{at}.replace('a', 'b') == {word}", f"{at}.trim() == {at}", f"{at}.charAt({n}) == 'a'", f"{at}.find('[0-9]+') == {word}", f"{at}.findAll('[a-z]').size() > {n}",
            f"int({at}) > {n}", f"double({at}) > {n}.5", f"bool({at})", f"isURL({at})", f"url({at}).getHost() == ''", f"isQuantity({at}) && quantity({at}).isGreaterThan(quantity('{n}'))", f"isIP({at})",
            f"ip({at}).family() == 4", f"isCIDR({at})", f"format.dns1123Label().validate({at}).hasValue()", f"!format.named('dns1123Label').value().validate({at}).hasValue()", f"{at} + 'a' != {word}",
            f"{at}.reverse() == {at}", f"isSemver({at})", f"semver({at}).major() > 0", f"strings.quote({at}) == {word}", f"timestamp({at}) > timestamp('2020-01-01T00:00:00Z')", f"'%s'.format([{at}]) == {word}",
            f"duration({at}) > duration('1s')", f"bytes({at}).size() > {n}", f"{at}.join() == ''", f"[{at}, 'b'].join('-') != {word}", f"[{at}].isSorted()"])

    def of_whole(self, at, _schema, _depth):
        n = self.dice.randrange(4)
        return self.dice.choice([
            f"{at} < {n}", f"{at} >= {n}", f"{at} % {n} == 0", f"10 / {at} > {n}", f"{at} + {n} > 2", f"{at} * {at} != {n}", f"-{at} < {n}", f"{at} in [1, 2, {n}]", f"double({at}) < 1.5", f"{at} < 1.5",
            f"string({at}) != '{n}'", f"uint({at}) > {n}u", f"math.greatest({at}, {n}) == {at}", f"math.abs({at}) > {n}", f"{at} - 9223372036854775807 < 0", f"{at} == {n}.0", f"[{at}, {n}].sum() > 3", f"[{at}, {n}].max() > 2",
            f"timestamp({at}) > timestamp(0)", f"sets.contains([1, 2], [{at}])", f"'%d %x %b'.format([{at}, {at}, {at}]) != ''"])

    def of_number(self, at, _schema, _depth):
        return self.dice.choice([f"{at} < 1.5", f"{at} >= 2", f"int({at}) == 1", f"{at} / 2.0 > 0.5", f"{at} + 0.5 > 1.0", f"string({at}) == '1.5'", f"{at} == 1", f"{at} % 2 == 0", f"'%.2f %e'.format([{at}, {at}]) != ''",
                                 f"math.ceil({at}) > 1.0", f"{at} in [1.0, 2.0]"])

    def of_list(self, at, schema, depth):
        items = schema["items"]
        n = self.dice.randrange(4)
        below = self.condition("x", items, depth - 1) if depth > 0 else "true"
        out = [f"{at}.size() < {n}", f"{at}.all(x, {below})", f"{at}.exists(x, {below})", f"{at}.exists_one(x, {below})", f"{at}.filter(x, {below}).size() < {n}", f"{at}.map(x, {below}).size() > {n}", f"{at} == {at} + []",
               f"{at}.all(i, x, i < {n} || {below})", f"size({at}) == {n}", f"{at}.map(x, {below}, x).size() == {n}", f"{at}.slice(0, {n}).size() == {n}"]
        if items.get("type") in ("string", "integer", "number"):
            out += [f"{at}.isSorted()", f"{at}.min() == {at}.max()", f"{at}.indexOf({at}[0]) == {n}", f"{at}[{n}] == {at}[0]", f"sets.contains({at}, {at})", f"{at}.sort() == {at}", f"{at}.distinct().size() == {n}", f"{at}.sum() > {n}",
                    f"sets.intersects({at}, [])"]
        return self.dice.choice(out)

    def of_object(self, at, schema, depth):
        if isinstance(schema.get("additionalProperties"), dict):
            below = self.condition(f"{at}[k]", schema["additionalProperties"], depth - 1) if depth > 0 else "true"
            return self.dice.choice([f"{at}.all(k, {below})", f"'a' in {at}", f"{at}.size() < 2", f"{at}.exists(k, k.startsWith('k'))", f"{at}.all(k, v, k != '')", f"{at}.map(k, k).size() == 1", f"has({at}.k)", f"{at}[?'k'].hasValue()"])
        properties = schema.get("properties")
        if not properties:
            return self.dice.choice([f"{at} == {at}", "true", f"has({at}.a)"])
        name = self.dice.choice(list(properties))
        field = f"{at}.{escaped(name)}"
        below = self.condition(field, properties[name], depth - 1) if depth > 0 else f"has({field})"
        return self.dice.choice([f"has({field})", f"!has({field}) || {below}", f"has({field}) && {below}", below, f"{at}.?{escaped(name)}.hasValue()", f"{field} == {field}"])
