"""Serves and probes TCP, UDP and SCTP in many network namespaces from one process.

Each line of stdin is a JSON request, and gets one line on stdout:
  {"serve": NETNS, "ports": [80]}
  {"probes": [[NETNS, PROTOCOL, ADDRESS, PORT, IS_AWAITED]], "seconds": 2}  ->  ["open", "closed", "one-way", ...]
SCTP is an INIT and its INIT ACK (RFC 9260) on raw sockets, so the kernel needs only connection tracking for it.
"""
import ctypes
import itertools
import json
import os
import resource
import selectors
import socket
import struct
import sys
import time

CLONE_NEWNET = 0x40000000
SO_RCVBUFFORCE = 33
SCTP, INIT, INIT_ACK = 132, 1, 2
GRACE_SECONDS = 0.3

libc = ctypes.CDLL(None, use_errno=True)
selector = selectors.DefaultSelector()
raw_sockets = {}
results = {}
tags = itertools.count(1)


def enter(netns):
    fd = os.open(netns, os.O_RDONLY)
    if libc.setns(fd, CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), netns)
    os.close(fd)


def open_socket(family, kind, handler, protocol=0):
    sock = socket.socket(family, kind | socket.SOCK_NONBLOCK, protocol)
    sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 1 << 20)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
    selector.register(sock, selectors.EVENT_READ, handler)
    return sock


def close(sock):
    if sock.fileno() >= 0:
        selector.unregister(sock)
        sock.close()


def note(tag, result):
    if results.get(tag, 'open') != 'open':
        results[tag] = result


def sctp_packet(source, destination, chunk, tag):
    head = struct.pack('!HHI', source, destination, 0 if chunk == INIT else tag)
    body = struct.pack('!BBHIIHHI', chunk, 0, 20, tag, 65535, 1, 1, 1)
    crc = 0xffffffff
    for byte in head + bytes(4) + body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return head + struct.pack('<I', crc ^ 0xffffffff) + body


def on_sctp(sock):
    data, peer = sock.recvfrom(256)
    source, destination, chunk, tag = struct.unpack_from('!HH8xB3xI', data, 20 if sock.family == socket.AF_INET else 0)
    note(tag, 'one-way' if chunk == INIT else 'open')
    if chunk == INIT:
        sock.sendto(sctp_packet(destination, source, INIT_ACK, tag), peer)


def on_datagram(sock):
    data, peer = sock.recvfrom(64)
    note(int(data), 'one-way')
    sock.sendto(data, peer)


def on_connection(sock):
    accepted = sock.accept()[0]
    selector.register(accepted, selectors.EVENT_READ, close)
    accepted.send(b'.')


def serve(netns, ports):
    enter(netns)
    for family in socket.AF_INET, socket.AF_INET6:
        raw_sockets[netns, family] = open_socket(family, socket.SOCK_RAW, on_sctp, SCTP)
    for port in ports:
        open_socket(socket.AF_INET6, socket.SOCK_DGRAM, on_datagram).bind(('::', port))
        listener = open_socket(socket.AF_INET6, socket.SOCK_STREAM, on_connection)
        listener.bind(('::', port))
        listener.listen(1024)


def send(tag, netns, protocol, address, port):
    family = socket.AF_INET6 if ':' in address else socket.AF_INET
    # Connection tracking must not take a probe for part of an earlier one.
    source = 33000 + tag % 32000
    if protocol == 'SCTP':
        raw_sockets[netns, family].sendto(sctp_packet(source, port, INIT, tag), (address, 0))
        return None

    def on_reply(sock):
        try:
            if sock.recv(64):
                note(tag, 'open')
        finally:
            close(sock)

    enter(netns)
    sock = open_socket(family, socket.SOCK_STREAM if protocol == 'TCP' else socket.SOCK_DGRAM, on_reply)
    try:
        sock.bind(('', source))
    except OSError:
        pass  # a program of the host has that port
    if sock.connect_ex((address, port)) == 0 and protocol == 'UDP':
        sock.send(str(tag).encode())
    return sock


def poll(seconds):
    for key, _ in selector.select(seconds):
        try:
            key.data(key.fileobj)
        except OSError:
            pass  # refused or unreachable: the probe stays closed


def probe(probes, seconds):
    """The awaited probes are sent last, so their replies show that the others have had their turn."""
    tagged = [(next(tags), one) for one in probes]
    results.clear()
    results.update((tag, 'closed') for tag, _ in tagged)
    sockets = []
    for tag, one in sorted(tagged, key=lambda entry: entry[1][4]):
        sockets.append(send(tag, *one[:4]))
        poll(0)
    end = time.monotonic() + seconds
    while time.monotonic() < end and any(one[4] and results[tag] != 'open' for tag, one in tagged):
        poll(0.05)
    end = time.monotonic() + GRACE_SECONDS
    while time.monotonic() < end:
        poll(0.05)
    for sock in filter(None, sockets):
        close(sock)
    return list(results.values())


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps(serve(request['serve'], request['ports']) if 'serve' in request else probe(**request)), flush=True)
