"""Rows of the availability matrix, and a picture of who was answered when."""
import datetime
import itertools
import statistics

COLUMNS = ("role", "fault", "seconds", "requests", "errors", "gap", "median", "watches", "taken over", "lost")


class Row:
    """One fault: `began` and `ended` in seconds of the monotonic clock; ended: when the cluster was healthy again."""

    def __init__(self, role, fault, host, began, mended, ended, wall):
        self.role, self.fault, self.host, self.began, self.mended, self.ended, self.wall = role, fault, host, began, mended, ended, wall

    def covers(self, operation):
        return self.began * 1e6 <= operation["invoked_us"] < self.ended * 1e6

    def silences(self, times):
        """Seconds from one answer to the next. The last one before a fault lies before it, and between two faults there is a pause."""
        begin, end = ((moment - 1) * 1e6 for moment in (self.began, self.ended))
        times = [*times, end] if times else [begin, end]  # a client may never get another response
        return [(b - a) / 1e6 for a, b in itertools.pairwise(times) if begin <= a < end]

    def measure(self, judgement, lost):
        mine = [o for o in judgement.operations if self.covers(o)]
        self.requests, self.errors = len(mine), [o["error"] for o in mine if "error" in o]
        answered = [[o["returned_us"] for o in records if "returned_us" in o] for name, records in judgement.clients.items() if name.startswith("client-")]
        gaps = [max(self.silences(times), default=0) for times in answered]
        self.gap, self.median = max(gaps), statistics.median(gaps)
        # All ConfigMaps' changes go to these, many a second.
        told = [[e["at_us"] for e in records if "uid" in e] for name, records in judgement.watches.items() if "configmaps" in name]
        self.watch_gap = max(max(self.silences(times), default=0) for times in told)
        self.lost = sum(1 for o, _ in lost if self.covers(o))
        self.taken_over = {}
        for what, lease in (("controllers", "kube-controller-manager"), ("scheduler", "kube-scheduler")):
            for (_, before, _), (_, _, acquired) in itertools.pairwise(judgement.terms(lease)):
                if before != self.host:
                    continue
                after = datetime.datetime.fromisoformat(acquired.replace("Z", "+00:00")).timestamp() - self.wall
                if 0 <= after < self.ended - self.began:
                    self.taken_over.setdefault(what, after)

    def cells(self):
        taken = ", ".join(f"{what} {after:.1f}" for what, after in self.taken_over.items())
        return (self.role, self.fault, f"{self.mended - self.began:.0f}", self.requests, len(self.errors), f"{self.gap:.2f}", f"{self.median:.2f}",
                f"{self.watch_gap:.2f}", taken or "-", self.lost)


def table(rows):
    lines = [COLUMNS] + [tuple(map(str, row.cells())) for row in rows]
    widths = [max(len(line[i]) for line in lines) for i in range(len(COLUMNS))]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() for line in lines)


SCALE, LANE, LEFT, TOP = 12, 14, 60, 90  # pixels: a second, a client; what is left of them, and above
STRIP = 120  # seconds that stand side by side


def timeline(rows, judgement):
    """SVG: a lane a client, dark where it waited for its next answer for longer than usual, red where it got an error; faults are shaded."""
    clients = {name: records for name, records in judgement.clients.items() if name.startswith("client-")}
    start, end = rows[0].began - 1, rows[-1].ended + 1
    height, strips = TOP + LANE * len(clients) + 30, int((end - start) // STRIP) + 1
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{LEFT + STRIP * SCALE + 20}" height="{height * strips}" font-family="sans-serif" font-size="10">',
           '<rect width="100%" height="100%" fill="white"/>']
    for i in range(strips):
        begin = start + i * STRIP
        out += [f'<g transform="translate(0,{i * height})">', *strip(rows, clients, begin, min(end, begin + STRIP), start), "</g>"]
    return "\n".join(out) + "\n</svg>\n"


def strip(rows, clients, begin, end, start):
    def x(moment):
        return f"{LEFT + (min(max(moment, begin), end) - begin) * SCALE:.1f}"

    def line(a, b, y, style):
        return f'<path d="M{x(a)} {y}H{x(b)}" {style}/>' if a < end and b > begin else ""
    bottom = TOP + LANE * len(clients)
    for row in rows:
        yield line(row.began, row.mended, (TOP + bottom) / 2, f'stroke="#fde9c4" stroke-width="{bottom - TOP}"')
        if begin <= row.began < end:
            yield f'<text transform="translate({x(row.began)},{TOP - 5}) rotate(-30)">{row.role}: {row.fault}</text>'
    for lane, (name, records) in enumerate(clients.items()):
        y = TOP + (lane + 0.5) * LANE
        yield f'<text x="2" y="{y + 3}">{name}</text>' + line(begin, end, y, 'stroke="#9cc9a3" stroke-width="3"')
        for a, b in itertools.pairwise(o["returned_us"] / 1e6 for o in records if "returned_us" in o):
            if b - a > 0.25:
                yield line(a, b, y, 'stroke="#333" stroke-width="5"')
        for o in records:
            if "error" in o and begin <= o["failed_us"] / 1e6 < end:
                yield f'<circle cx="{x(o["failed_us"] / 1e6)}" cy="{y}" r="2.5" fill="#c22"/>'
    for second in range(0, int(end - begin), 10):
        yield f'<text x="{x(begin + second)}" y="{bottom + 14}">{begin - start + second:.0f} s</text>'
