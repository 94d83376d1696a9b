"""A wall clock for each host of namespaces.py, which a test can set while the host's programs run.

Time namespaces shift only the monotonic clocks. So this module replaces libc's functions for the wall clock with ones
that add an offset: the modification time of a file in the host's own /run. The times of files stay the machine's.
"""

import os
import pathlib
import platform
import re

from harness import Failure, Skip, run
from harness.namespaces import DISKS, NamespaceHost

MINUTE, YEAR = 60, 365 * 86400
IS_SUPPORTED = platform.machine() == "x86_64"
OFFSET_FILE = "/run/clock"

# By the symbols of static glibc. Each replacement must fit into the function that it overwrites.
REPLACEMENTS = {
    "__clock_gettime": f"""
        mov $228, %eax          # SYS_clock_gettime
        syscall
        test %eax, %eax
        jnz 3f
        cmp $5, %edi            # CLOCK_REALTIME_COARSE
        je 1f
        test %edi, %edi         # CLOCK_REALTIME
        jnz 2f
     1: mov %rsi, %rdx
        lea 4f(%rip), %rdi
        sub $144, %rsp          # a struct stat
        mov %rsp, %rsi
        mov $4, %al             # SYS_stat
        syscall
        mov 88(%rsi), %rcx      # st_mtime
        add $144, %rsp
        test %eax, %eax
        jnz 2f
        add %rcx, (%rdx)
     2: xor %eax, %eax
        ret
     3: or $-1, %eax
        ret
     4: .asciz "{OFFSET_FILE}"
    """,
    "__gettimeofday": """
        push %rdi
        mov %rdi, %rsi
        xor %edi, %edi
        call read_clock
        pop %rsi
        mov 8(%rsi), %eax       # nanoseconds become microseconds
        xor %edx, %edx
        mov $1000, %ecx
        div %ecx
        mov %rax, 8(%rsi)
        xor %eax, %eax
        ret
    """,
    "time": """
        push %rdi
        sub $16, %rsp
        mov %rsp, %rsi
        xor %edi, %edi
        call read_clock
        pop %rax
        pop %rcx
        pop %rdi
        test %rdi, %rdi
        jz 1f
        mov %rax, (%rdi)
     1: ret
    """,
}


def _assemble(source: str) -> pathlib.Path:
    out = DISKS / "clock.o"
    run("as", "--noexecstack", "-o", out, stdin=source)
    return out


def _overwrite_libc(program: pathlib.Path) -> None:
    table = re.findall(rf"(?m)^(\w+) (\w+) [tTW] ({'|'.join(REPLACEMENTS)})$", run("nm", "-pS", program))
    functions = {name: (int(address, 16), int(size, 16)) for address, size, name in table}
    if not {"__clock_gettime", "time"} <= set(functions):
        raise Failure(f"{program} lacks the symbols of glibc's clock functions")
    segment = re.findall(r"LOAD +(\w+) (\w+) .* R E", run("readelf", "-lW", program))[0]
    file_offset = int(segment[0], 16) - int(segment[1], 16)
    with program.open("r+b") as file:
        for name, (address, size) in functions.items():
            distance = functions["__clock_gettime"][0] - address
            code = _assemble(f"begin:\nread_clock = begin + ({distance})\n{REPLACEMENTS[name]}\n")
            run("objcopy", "--output-target=binary", "--only-section=.text", code)
            if code.stat().st_size > size:
                raise Failure(f"the replacement of {name} exceeds its {size} bytes in {program}")
            file.seek(address + file_offset)
            file.write(code.read_bytes())


def _build_library() -> pathlib.Path:
    names = {symbol.lstrip("_"): code for symbol, code in REPLACEMENTS.items()}
    functions = "".join(f".globl {name}\n.type {name}, @function\n{name}:\n{code}\n" for name, code in names.items())
    run("ld", "-shared", "-o", DISKS / "clock.so", _assemble("read_clock:\n" + functions))
    return DISKS / "clock.so"


def install(programs: list[pathlib.Path]) -> dict[str, str]:
    """Makes the programs follow set_offset(). Static ones are modified, so pass copies.

    Returns the environment in which they must run. Raises Skip on other architectures than amd64."""
    if not IS_SUPPORTED:
        raise Skip("the hosts' own clocks need amd64")
    if "INTERP" in run("readelf", "-lW", programs[0]):
        return {"LD_PRELOAD": str(_build_library())}
    for program in programs:
        _overwrite_libc(program)
    return {}


def set_offset(host: NamespaceHost, seconds: int) -> None:
    """Steps the host's wall clock to that far ahead of the machine's, until the host loses power."""
    # A new file has the current time, which no program may read as an offset.
    draft = pathlib.Path(f"/proc/{host.init_pid}/root{OFFSET_FILE}.new")
    draft.touch()
    os.utime(draft, (seconds, seconds))
    draft.rename(draft.with_suffix(""))
