"""What the benchmarks that start pods share."""

import collections
import pathlib
from typing import Any


def cpu_of(pid: int | str) -> collections.Counter[str]:
    """Seconds of CPU by the names of the process's threads, those of its role processes included."""
    out: collections.Counter[str] = collections.Counter()
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            for child in (task / "children").read_text().split():
                out += cpu_of(child)
            name, nanoseconds = (task / "comm").read_text().strip(), (task / "schedstat").read_text().split()[0]
        except (FileNotFoundError, ProcessLookupError):
            continue
        out.update({name: int(nanoseconds) / 1e9})
    return out


def deployment(name: str, pods: int) -> dict[str, Any]:
    labels = {"app": name}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "example.test/a"}]}}
    spec = {"replicas": pods, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}
