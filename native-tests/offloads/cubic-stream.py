# One TCP stream with CUBIC. Both ends print the SHA-256 of its bytes.
#   cubic-stream.py receive               writes a dot to stderr for each 64 KiB
#   cubic-stream.py send ADDRESS PAUSE    sends blocks, PAUSE seconds apart, until a line arrives on stdin
import hashlib
import os
import select
import socket
import sys

PORT = 9000
BLOCK_BYTES = 16384
digest = hashlib.sha256()

# The link must limit the stream, also on a busy machine. A control group may forbid real-time scheduling.
try:
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
except PermissionError:
    os.nice(-20)

if sys.argv[1] == 'receive':
    server = socket.create_server(('', PORT), family=socket.AF_INET6, dualstack_ipv6=True)
    stream = server.accept()[0]
    # A few hundred small writes would fill stderr, and stop the stream until the test reads them.
    while block := stream.recv(1 << 16, socket.MSG_WAITALL):
        digest.update(block)
        print('.', end='', file=sys.stderr, flush=True)
else:
    stream = socket.socket(socket.AF_INET6 if ':' in sys.argv[2] else socket.AF_INET)
    # Before the handshake, because a connection that starts with BBR stays paced.
    stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b'cubic')
    stream.connect((sys.argv[2], PORT))
    while not select.select([sys.stdin], [], [], float(sys.argv[3]))[0]:
        block = os.urandom(BLOCK_BYTES)
        digest.update(block)
        stream.sendall(block)
print(digest.hexdigest())
