"""What a comparison of parsed JSON cannot see: the order of keys, and the bytes of a field."""

import json
import random
import re
from typing import Any


def shuffled(value: Any, dice: random.Random) -> Any:
    if isinstance(value, dict):
        return {key: shuffled(value[key], dice) for key in dice.sample(list(value), len(value))}
    return [shuffled(item, dice) for item in value] if isinstance(value, list) else value


def raw_fields(text: str) -> dict[str, str]:
    """The text of each field of a compact JSON object."""
    out, end = {}, 0
    while key := re.compile(r'[{,]"([^"]*)":').match(text, end):
        end = json.JSONDecoder().raw_decode(text, key.end())[1]
        out[key[1]] = text[key.end() : end]
    return out
