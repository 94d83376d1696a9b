#!/usr/bin/env python3
"""Replays the authorization matrix against kube-apiserver's recorded outcomes (tools/dev conformance authorization)."""

import sys

from harness import SOURCE, equal, main

sys.path.insert(0, str(SOURCE / "test/conformance"))
import authorization


def every_identity_gets_the_same_outcomes_as_upstream():
    sent, differences = authorization.compare()
    equal(differences, [], f"upstream's and our outcomes for {authorization.IDENTITIES}")
    equal(sent > 10_000, True, "the matrix is complete")


main([every_identity_gets_the_same_outcomes_as_upstream])
