"""udp-peer.py serve PORT | echo HOST PORT SIZE... | call SOURCE_PORT HOST PORT SIZE [connected]

The server returns each datagram after a line with its source. A client prints that line for each intact response.
"""
import errno
import os
import socket
import sys


def bound(port):
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    udp.bind(('::', int(port)))
    return udp


def serve(port):
    udp = bound(port)
    while True:
        data, source = udp.recvfrom(65535)
        udp.sendto(f'{source[0].removeprefix("::ffff:")} {source[1]}\n'.encode() + data, source)


def call(source_port, host, port, size, connected=None):
    """It repeats the request, because path MTU discovery costs one."""
    remote, data = (host if ':' in host else f'::ffff:{host}', int(port)), os.urandom(int(size))
    with bound(source_port) as udp:
        udp.settimeout(0.5)
        if connected:
            udp.connect(remote)
        for _ in range(int(os.environ.get('TRIES', 60))):
            try:
                udp.sendto(data, remote)
                response, source = udp.recvfrom(65535)
            except OSError as error:
                if error.errno not in (None, errno.EMSGSIZE):
                    raise
                continue
            seen, _, body = response.partition(b'\n')
            if (source[:2], body) == (remote, data):
                return print(seen.decode())
    sys.exit(f'no response to {size} bytes')


def echo(host, port, *sizes):
    for size in sizes:
        call(0, host, port, size)


globals()[sys.argv[1]](*sys.argv[2:])
