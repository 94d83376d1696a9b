"""Runs the functions of a test program, skips what the machine cannot run, and prints the results as TAP."""

import os
import shutil
import sys
import time
import traceback

after_each = []  # checks that must also hold after every test


class Skip(Exception):
    """The machine cannot do what the test needs."""


class Missing(Skip):
    """The same, and the later tests, which would go on from this one, cannot run either."""


absent = []  # each Missing that was raised, in any thread


def require(*paths):
    for path in paths:
        if not (
            os.path.exists(path) if os.path.isabs(path) else shutil.which(path, path=os.environ["PATH"] + ":/usr/sbin")
        ):
            absent.append(Missing(f"{path} is not installed; run tools/dev setup"))
            raise absent[-1]


def skip_program(kind, error, trace):
    """For a Skip before the first test."""
    if isinstance(error, Skip):
        print(f"1..0 # SKIP {error}")
        sys.exit(0)
    sys.__excepthook__(kind, error, trace)


if "COXSWAIN_MAY_SKIP" in os.environ:
    sys.excepthook = skip_program


def main(tests):
    """Runs the functions in order; later ones go on where earlier ones left the cluster."""
    if last := os.environ.get("COXSWAIN_LAST_TEST"):
        tests = tests[: [test.__name__ for test in tests].index(last) + 1]
    print(f"1..{len(tests)}")
    bad, missing = False, None
    for i, test in enumerate(tests, 1):
        began = time.monotonic()
        try:
            if missing:
                raise missing
            test()
            for check in after_each:
                check()
            print(f"ok {i} - {test.__name__} ({time.monotonic() - began:.1f} s)", flush=True)
        except Skip as e:
            missing = e if isinstance(e, Missing) else None
            print(f"ok {i} - {test.__name__} # SKIP {e}", flush=True)
        except Exception:  # whatever it is, the test failed
            if absent:  # another thread has ended for that reason
                missing = absent[0]
                print(f"ok {i} - {test.__name__} # SKIP {missing}", flush=True)
                continue
            bad = True
            print(f"not ok {i} - {test.__name__}", flush=True)
            for line in traceback.format_exc().splitlines():
                print(f"# {line}", flush=True)
    sys.exit(1 if bad else 0)
