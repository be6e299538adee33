#!/usr/bin/env python3
"""lan-client.py [--http] DEVICE GAP_MS TIMEOUT_MS PORT ADDRESS...

A client on the LAN of an echo server. For each address, until it is stopped:
- it opens a connection every GAP_MS, and prints "ok|failed ADDRESS BEGAN_MS ENDED_MS";
- it keeps one connection to PORT + 1 busy, and prints "alive|broken ADDRESS BEGAN_MS ENDED_MS";
- it only receives on one connection to PORT + 2, and prints "fed|broken ADDRESS BEGAN_MS ENDED_MS";
- it broadcasts a request for the address's MAC every GAP_MS, so a capture shows each host that would answer. The
  requests have another MAC as their source, so the replies do not update this host's neighbor table.
DEVICE "-" leaves out the last three. With --http, the server is a web server, and each connection must get status 200.
"""
import asyncio
import socket
import struct
import sys
import time

MAC = bytes.fromhex("02000000fa11")
is_http = sys.argv[1] == "--http"
if is_http:
    del sys.argv[1]
device, gap, timeout, port = sys.argv[1], int(sys.argv[2]) / 1000, int(sys.argv[3]) / 1000, int(sys.argv[4])


def report(word, address, began):
    print(word, address, int(began * 1000), int(time.time() * 1000), flush=True)


def solicitation(address):
    if ":" not in address:
        arp = struct.pack("!HHBBH6s4x6x4s", 1, 0x800, 6, 4, 1, MAC, socket.inet_aton(address))
        return b"\xff" * 6 + MAC + b"\x08\x06" + arp
    target = socket.inet_pton(socket.AF_INET6, address)
    ends = socket.inet_pton(socket.AF_INET6, "fe80::fa11") + bytes.fromhex("ff0200000000000000000001ff") + target[13:]
    body = bytes(4) + target + b"\x01\x01" + MAC
    total = sum(struct.unpack("!30H", ends + body)) + 32 + 58 + 0x8700
    icmp = struct.pack("!HH", 0x8700, 0xFFFF - total % 0xFFFF) + body
    return b"\x33\x33" + ends[-4:] + MAC + b"\x86\xdd" + struct.pack("!IHBB", 6 << 28, 32, 58, 255) + ends + icmp


async def echo(reader, writer):
    writer.write(b"x\n")
    if await reader.readline() != b"x\n":
        raise ConnectionError("no echo")


async def get(reader, writer):
    writer.write(b"GET / HTTP/1.0\r\n\r\n")
    if (await reader.read()).split(b" ")[1:2] != [b"200"]:
        raise ConnectionError("no page")


async def exchange(address):
    reader, writer = await asyncio.open_connection(address, port)
    try:
        await (get if is_http else echo)(reader, writer)
    finally:
        writer.close()


async def request(address):
    began = time.time()
    try:
        await asyncio.wait_for(exchange(address), timeout)
        report("ok", address, began)
    except (OSError, asyncio.TimeoutError):
        report("failed", address, began)


async def converse(address):
    began = time.time()
    try:
        reader, writer = await asyncio.open_connection(address, port + 1)
        while True:
            began = time.time()
            await echo(reader, writer)
            report("alive", address, began)
            await asyncio.sleep(gap)
    except OSError:
        report("broken", address, began)


async def receive(address):
    try:
        reader, _writer = await asyncio.open_connection(address, port + 2)
        while await reader.read(4096):
            report("fed", address, time.time())
    except OSError:
        pass
    report("broken", address, time.time())


async def main():
    addresses = sys.argv[5:]
    link = None if device == "-" else socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
    running = {asyncio.create_task(run(address)) for run in (converse, receive) for address in addresses if link}
    while True:
        for address in addresses:
            running.add(asyncio.create_task(request(address)))
            if link:
                link.sendto(solicitation(address), (device, 0))
        await asyncio.sleep(gap)
        running = {task for task in running if not task.done()}


asyncio.run(main())
