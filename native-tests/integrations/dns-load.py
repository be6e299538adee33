"""dns-load.py SERVER PORT QUERIES PER_SECOND SOURCE_ADDRESS...

Sends each query once, from an address and port that no other query has. Two more sockets ask throughout, one often and one
rarely. It stops at the first loss, and prints its counts as JSON.
"""
import json
import socket
import struct
import sys
import time

BATCH = 50
TIMEOUT = struct.pack('ll', 20, 0)
FIRST_PORT = 2000
PAUSE_SECONDS = {'busy': 0.1, 'quiet': 25}

server, (total, rate), sources = (sys.argv[1], int(sys.argv[2])), map(int, sys.argv[3:5]), sys.argv[5:]


def connect(address, port):
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, TIMEOUT)
    udp.bind((address, port))
    udp.connect(server)
    return udp


def ask(udp, name):
    question = bytes([len(name)]) + name.encode() + b'\4test\0\0\1\0\1'
    udp.send(b'\0\1\1\0\0\1\0\0\0\0\0\0' + question)
    return udp, question


def is_lost(udp, question):
    try:
        return not udp.recv(512).startswith(question, 12)
    except OSError:
        return True


lasting = {name: connect(source, FIRST_PORT - 1) for source, name in zip(sources, PAUSE_SECONDS)}
sent, lost = 0, sum(is_lost(*ask(udp, name)) for name, udp in lasting.items())
due = dict.fromkeys(lasting, time.monotonic() + 2.5)
while sent < total and lost == 0:
    now = time.monotonic()
    batch = [ask(connect(sources[n % len(sources)], FIRST_PORT + n // len(sources)), f'q{n}') for n in range(sent, sent + BATCH)]
    sent += BATCH
    for udp, question in batch:
        lost += lost == 0 and is_lost(udp, question)
        udp.close()
    for name, udp in lasting.items():
        if now >= due[name] or sent >= total:
            lost += is_lost(*ask(udp, name))
            due[name] = now + PAUSE_SECONDS[name]
    time.sleep(max(0, now + BATCH / rate - time.monotonic()))
print(json.dumps(dict(sent=sent, lost=lost)))
