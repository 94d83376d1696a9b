"""Random structural schemas, and values that are right or wrong by them."""
import copy

NAMES = ["a", "b", "c", "size", "x-y", "in", "kind"]
WORDS = ["", "a", "b", "ab", "abc", "a b", "A", "ä", "1", "10", "true", "a\nb", "x" * 12]
FORMATS = {
    "date": ["2020-01-02", "2020-13-01"], "date-time": ["2020-01-02T03:04:05Z", "2020-01-02 03:04:05Z", "2020-01-02T03:04:05.5+01:00"],
    "duration": ["1h2m", "3 days", "5"], "byte": ["YWJj", "YWJj=", "*"], "email": ["a@example.com", "a@", "A <a@example.com>"], "ipv4": ["10.0.0.1", "10.0.0.01", "::1"],
    "ipv6": ["::1", "10.0.0.1"], "cidr": ["10.0.0.0/8", "10.0.0.0"], "uuid": ["123e4567-e89b-12d3-a456-426614174000", "123e4567"], "uri": ["http://a/b?c", "a b", "/a"],
    "hostname": ["a.example.com", "a_b", "-a"], "mac": ["01:02:03:04:05:06", "01:02"], "password": ["secret"], "k8s-short-name": ["a-b", "A"], "k8s-long-name": ["a.b", "a..b"],
    "int32": ["1"], "isbn": ["978-3-16-148410-0", "1"], "creditcard": ["4111111111111111", "4"], "ssn": ["123-45-6789"], "hexcolor": ["#ff0000", "ff"], "rgbcolor": ["rgb(1,2,3)"],
    "bsonobjectid": ["507f1f77bcf86cd799439011"], "nonsense": ["a"],
}
PATTERNS = ["^a", "b$", "^[a-z]+$", "a|b", "^$", r"\d", "(?i)A", r"^\p{L}+$"]
NUMBERS = [0, 1, -1, 2, 3, 7, 10, 100, 2**31, 2**53 + 1, 1.5, -0.5, 3.0, 1e21]


class Schemas:
    def __init__(self, dice):
        self.dice = dice

    def chance(self, p):
        return self.dice.random() < p

    def some(self, p, **fields):
        """Each of the fields with probability p, its value made if it is a function."""
        return {k.replace("_", "-"): v() if callable(v) else v for k, v in fields.items() if self.chance(p)}

    # Schemas

    def schema(self, depth, scalar=False):
        kinds = [self.string, self.integer, self.number, self.boolean, self.int_or_string]
        if depth > 0 and not scalar:
            kinds += [self.object, self.object, self.array, self.array, self.map, self.anything, self.resource]
        out = self.dice.choice(kinds)(depth - 1)
        if self.chance(0.12):
            out["nullable"] = True
        if self.chance(0.04) and "type" in out:
            out.update(self.alternatives(out))
        if self.chance(0.2):
            out["default"] = self.value(out, wrong=0.01)
        if self.chance(0.1):
            out["description"] = "Some words."
        return out

    def limits(self, low, high, most=4):
        """minX and maxX, mostly in order."""
        first, second = sorted(self.dice.randrange(most) for _ in range(2))
        return self.some(0.15, **{low: first, high: second + 1})

    def string(self, _depth):
        out = {"type": "string"}
        if self.chance(0.25):
            out["enum"] = self.dice.sample(WORDS, self.dice.randint(1, 3))
        elif self.chance(0.2):
            out["format"] = self.dice.choice(list(FORMATS))
        else:
            out |= self.some(0.12, pattern=lambda: self.dice.choice(PATTERNS)) | self.limits("minLength", "maxLength")
        return out

    def number(self, _depth, kind="number", formats=("float", "double")):
        out = {"type": kind, **self.some(0.12, format=lambda: self.dice.choice(formats), minimum=lambda: self.dice.choice([0, 1, -1]), maximum=lambda: self.dice.choice([2, 3, 100]),
                                         multipleOf=lambda: self.dice.choice([1, 2, 3] if kind == "integer" else [0.5, 2, 0.1]))}
        for limit, exclusive in (("minimum", "exclusiveMinimum"), ("maximum", "exclusiveMaximum")):
            if limit in out and self.chance(0.3):
                out[exclusive] = True
        if self.chance(0.05):
            out["enum"] = self.dice.sample([0, 1, 2, 3], 2)
        return out

    def integer(self, depth):
        return self.number(depth, "integer", ("int32", "int64"))

    def boolean(self, _depth):
        return {"type": "boolean"}

    def int_or_string(self, _depth):
        return {"x-kubernetes-int-or-string": True, **self.some(0.2, anyOf=[{"type": "integer"}, {"type": "string"}], pattern="^[0-9]+%?$")}

    def object(self, depth):
        names = self.dice.sample(NAMES, self.dice.randint(1, 3))
        out = {"type": "object", "properties": {name: self.schema(depth) for name in names}, **self.limits("minProperties", "maxProperties")}
        if self.chance(0.3):
            out["required"] = self.dice.sample(names, 1)
        if self.chance(0.1):
            out["x-kubernetes-preserve-unknown-fields"] = True
        if self.chance(0.15):
            out["x-kubernetes-map-type"] = self.dice.choice(["atomic", "granular"])
        return out

    def map(self, depth):
        return {"type": "object", "additionalProperties": self.schema(depth), **self.limits("minProperties", "maxProperties"),
                **self.some(0.1, x_kubernetes_map_type="atomic")}

    def anything(self, _depth):
        return {"x-kubernetes-preserve-unknown-fields": True, **self.some(0.6, type="object")}

    def resource(self, _depth):
        return {"type": "object", "x-kubernetes-embedded-resource": True, "x-kubernetes-preserve-unknown-fields": True}

    def array(self, depth):
        out = {"type": "array", **self.limits("minItems", "maxItems", 5)}
        kind = self.dice.choice([None, "atomic", "set", "map", "map"])
        if kind:
            out["x-kubernetes-list-type"] = kind
        if kind == "map":
            items = self.object(depth)
            keys = self.dice.sample(list(items["properties"]), self.dice.randint(1, min(2, len(items["properties"]))))
            for key in keys:
                items["properties"][key] = {k: v for k, v in self.schema(0, scalar=True).items() if k not in ("nullable", "default")}
            items["required"] = keys
            out |= {"items": items, "x-kubernetes-list-map-keys": keys}
        elif kind == "set":
            out["items"] = {k: v for k, v in self.schema(0, scalar=True).items() if k != "nullable"}
        else:
            out["items"] = self.schema(depth)
        return out

    def alternatives(self, schema):
        """Value checks of the same type, combined."""
        def checks():
            made = {"string": self.string, "integer": self.integer, "number": self.number}.get(schema["type"], lambda _: self.some(0.5, minProperties=1, minItems=2))(0)
            return {k: v for k, v in made.items() if k != "type"}
        how = self.dice.choice(["allOf", "anyOf", "oneOf", "not"])
        return {how: checks() if how == "not" else [checks() for _ in range(self.dice.randint(1, 2))]}

    # Values

    def value(self, schema, wrong=0.05):
        """One that the schema takes, but for accidents, whose probability is `wrong` at each place."""
        if self.chance(wrong):
            return self.dice.choice([None, None, "a", 1, 1.5, True, {}, {"a": 1}, [], ["a"], "", 0])
        if schema.get("nullable") and self.chance(0.2):
            return None
        if schema.get("enum") and not self.chance(wrong):
            return copy.deepcopy(self.dice.choice(schema["enum"]))
        if schema.get("x-kubernetes-int-or-string"):
            return self.dice.choice([1, 0, "1", "50%", "a"])
        if schema.get("x-kubernetes-embedded-resource"):
            return self.embedded()
        make = {"string": self.text, "integer": self.whole, "number": lambda s, w: self.dice.choice(NUMBERS), "boolean": lambda s, w: self.chance(0.5),
                "array": self.list, "object": self.fields}.get(schema.get("type"))
        return make(schema, wrong) if make else self.dice.choice([{"a": {"b": 1}}, [1, {"a": None}], "a", 3, {"b": "c"}])

    def text(self, schema, _wrong):
        if schema.get("format"):
            return self.dice.choice(FORMATS[schema["format"]])
        low, high = schema.get("minLength", 0), schema.get("maxLength", 99)
        fitting = [w for w in WORDS if low <= len(w) <= high]
        return self.dice.choice(fitting if fitting and self.chance(0.9) else WORDS)

    def whole(self, schema, _wrong):
        step = schema.get("multipleOf", 1)
        fitting = [n for n in NUMBERS if n == int(n) and abs(n) < 2**60 and n % step == 0 and schema.get("minimum", -9e99) <= n <= schema.get("maximum", 9e99)]
        return self.dice.choice(fitting if fitting and self.chance(0.9) else NUMBERS)

    def embedded(self):
        metadata = self.some(0.3, name=lambda: self.dice.choice(["x", "X_"]), labels={"a": "b"}, generateName="", nonsense=1, creationTimestamp=None, annotations={"a": None})
        return {"apiVersion": "v1", "kind": "Pod", **self.some(0.7, metadata=metadata), **self.some(0.3, spec={"a": 1}), **self.some(0.02, apiVersion=1, kind="", metadata=[])}

    def list(self, schema, wrong):
        low, high = schema.get("minItems", 0), schema.get("maxItems", 3)
        size = self.dice.randint(low, max(low, high)) if not self.chance(wrong) else 4
        out = [self.value(schema["items"], wrong) for _ in range(size)]
        return out if self.chance(wrong) else self.without_duplicates(out, schema)

    @staticmethod
    def without_duplicates(items, schema):
        keys = schema.get("x-kubernetes-list-map-keys")
        if schema.get("x-kubernetes-list-type") not in ("set", "map"):
            return items
        seen = {}
        for item in items:
            seen.setdefault(repr([item.get(k) for k in keys] if keys and isinstance(item, dict) else item), item)
        return list(seen.values())

    def fields(self, schema, wrong):
        out = {}
        for name, property in schema.get("properties", {}).items():
            if self.chance(1 - wrong if name in schema.get("required", []) else 0.6):
                out[name] = self.value(property, wrong)
        if isinstance(schema.get("additionalProperties"), dict):
            out |= {name: self.value(schema["additionalProperties"], wrong) for name in self.dice.sample(["k", "l", "m.n/o", ""], self.dice.randrange(3))}
        if self.chance(0.4 if schema.get("x-kubernetes-preserve-unknown-fields") else wrong):
            out["unknown"] = self.dice.choice([1, None, {"a": None}, [{"b": 1}]])
        return out
