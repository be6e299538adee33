# Usage: flows.py ADDRESS FIRST_PORT. Prints the percentage of 60 flows that wait in a queue.
# Each flow times three connections to a closed port, and is delayed if the fastest takes over 5 ms.
import socket
import sys
import time

FLOWS, TRIES, LIMIT_SECONDS, CLOSED_PORT = 60, 3, 0.005, 9


def is_slow(port):
    with socket.socket() as flow:
        flow.bind(('', port))
        flow.settimeout(LIMIT_SECONDS * 1.2)
        start = time.monotonic()
        flow.connect_ex((sys.argv[1], CLOSED_PORT))
        return time.monotonic() - start > LIMIT_SECONDS


tries = [[is_slow(int(sys.argv[2]) + n) for n in range(FLOWS)] for _ in range(TRIES)]
print(100 * sum(map(all, zip(*tries))) / FLOWS)
