# Usage: datagrams.py receive | send ADDRESS MBITS KEY_FRAME_BYTES SECONDS
# The sender is a video with 30 frames a second and a key frame every two seconds, or an even stream if KEY_FRAME_BYTES
# is 0. It blocks when its socket is full, stops on time, and prints how many datagrams were due and how many it sent.
# The receiver reads the second number from its input, waits for the rest, and prints how many have arrived.
import select
import socket
import sys
import time

PORT, DATAGRAM_BYTES, SO_RCVBUFFORCE = 5004, 1200, 33
FRAMES_PER_SECOND, FRAMES_PER_KEY, EVEN_BURSTS_PER_SECOND = 30, 60, 500
DRAIN_SECONDS, LATE_SECONDS = 3, 0.1


def receive(sock):
    sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
    sock.bind(('', PORT))
    sock.setblocking(False)
    print('ready', flush=True)
    count, sent, last = 0, None, None
    while sent is None or (count < sent and time.monotonic() - last < DRAIN_SECONDS):
        if select.select([sys.stdin] if sent is None else [], [], [], 0.02)[0]:
            sent, last = int(sys.stdin.readline() or 0), time.monotonic()
        try:
            while sock.recv(1):
                count += 1
                last = time.monotonic()
        except BlockingIOError:
            pass
    print(count)


def bursts_of(bytes_per_second, key_bytes, seconds):
    if key_bytes == 0:
        return [bytes_per_second / EVEN_BURSTS_PER_SECOND] * int(seconds * EVEN_BURSTS_PER_SECOND)
    other_bytes = (bytes_per_second * FRAMES_PER_KEY / FRAMES_PER_SECOND - key_bytes) / (FRAMES_PER_KEY - 1)
    return [other_bytes if n % FRAMES_PER_KEY else key_bytes for n in range(int(seconds * FRAMES_PER_SECOND))]


def send(sock, address, mbits, key_bytes, seconds):
    sock.connect((address, PORT))
    bursts, payload = bursts_of(mbits * 125_000, key_bytes, seconds), bytes(DATAGRAM_BYTES)
    start, due, sent = time.monotonic(), 0, 0
    for n, burst_bytes in enumerate(bursts):
        time.sleep(max(0, start + n * seconds / len(bursts) - time.monotonic()))
        due += burst_bytes / DATAGRAM_BYTES
        while sent < int(due) and time.monotonic() < start + seconds + LATE_SECONDS:
            sock.send(payload)
            sent += 1
    print(int(due), sent)


with socket.socket(type=socket.SOCK_DGRAM) as udp:
    if sys.argv[1] == 'receive':
        receive(udp)
    else:
        send(udp, sys.argv[2], *map(float, sys.argv[3:]))
