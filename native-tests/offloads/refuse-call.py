"""refuse-call.py CALL ERRNO COMMAND…: runs the command under a seccomp filter by which one system call fails."""
import ctypes
import errno
import os
import sys

ALLOW, FAIL = 0x7FFF0000, 0x00050000

call, error, *command = sys.argv[1:]
seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
number = seccomp.seccomp_syscall_resolve_name(call.encode())
if seccomp.seccomp_rule_add(rules, FAIL | getattr(errno, error), number, 0) or seccomp.seccomp_load(rules):
    sys.exit(f"no filter for {call}")
os.execvp(command[0], command)
