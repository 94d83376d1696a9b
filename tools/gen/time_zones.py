#!/usr/bin/env python3
"""Prints the C++ source of the time zones that static programs contain (base/static_runtime.cc).

Usage: time_zones.py /usr/share/zoneinfo/tzdata.zi
"""

import pathlib
import sys


def main(index: pathlib.Path) -> None:
    rows = [line.split() for line in index.read_text().splitlines()]
    zones = {row[1]: row[1] for row in rows if row[0] == "Z"}
    links = {row[2]: row[1] for row in rows if row[0] == "L"}
    print("#include <string_view>\nusing namespace std::literals;\nnamespace base {")
    print("std::string_view embedded_time_zone(std::string_view name) {")
    print("static constexpr std::string_view kZones[][2] = {")
    for name, zone in sorted((zones | links).items()):
        data = "".join(f"\\{byte:o}" for byte in (index.parent / zone).read_bytes())
        print(f'{{"{name}", "{data}"sv}},')
    print("};\nfor (const auto& [known, data] : kZones) if (known == name) return data;\nreturn {};\n}\n}")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
