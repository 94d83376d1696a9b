"""README's code blocks, for the tests that execute them."""

import re

from harness import SOURCE

BLOCKS = re.findall(r"^```(\w*)\n(.*?)^```$", (SOURCE / "README.md").read_text(), re.S | re.M)
# The lines of the sh blocks, with their comments. Unpacking fails if README gets a line that no test knows.
(UP, TEST), (PACKAGE, NODE_PACKAGE), (INSTALL, INIT) = (block.splitlines() for kind, block in BLOCKS if kind == "sh")
