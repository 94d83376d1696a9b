#!/usr/bin/env python3
"""Replays the authorization matrix against kube-apiserver's recorded outcomes (tools/dev conformance authorization)."""

from conformance import authorization
from harness import equal, main


def every_identity_gets_the_same_outcomes_as_upstream():
    sent, differences = authorization.compare()
    equal(differences, [], f"upstream's and our outcomes for {authorization.IDENTITIES}")
    equal(sent > 10_000, True, "the matrix is complete")


main([every_identity_gets_the_same_outcomes_as_upstream])
