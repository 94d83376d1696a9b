#!/usr/bin/env python3
"""The libraries in the arguments compare JSON values only through api/codec/json_equal.h."""

import re
import subprocess
import sys

symbols = subprocess.check_output(["nm", "--undefined-only", "--print-file-name", *sys.argv[1:]], text=True)
users = set(re.findall(r"^(.*?): +U _ZNK5boost4json\w+5equalERKS1_$", symbols, re.MULTILINE))
others = sorted(user for user in users if "json_equal" not in user)
if others or not users:
    sys.exit(f"only json_equal.cc must call operator== of Boost.JSON, but these do: {others}")
