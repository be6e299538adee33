"""One end of many conversations: peer.py CONTROL_SOCKET GROUP HOST PORT

It serves TCP and UDP on PORT, and uses further sockets as peers.ts tells it. It judges nothing.
A request is "? LABEL SIZE\\n" and a response "! LABEL SIZE SERVER CLIENT_ADDRESS CLIENT_PORT\\n", each with a body.
"""
import errno
import fcntl
import json
import os
import select
import signal
import socket
import struct
import sys
from _thread import allocate_lock, start_new_thread

IP_PKTINFO = 8
SIOCGIFADDR = 0x8915
TCPI_RETRANSMITS = 2
POLL_MS = 100

path, group, host, port = sys.argv[1:]
name = f'{group}-{os.urandom(3).hex()}'
sockets = {}
control = socket.socket(socket.AF_UNIX)
control_lock = allocate_lock()


def report(**message):
    with control_lock:
        control.sendall(json.dumps(message).encode() + b'\n')


def body_of(label, size):
    return (label.encode() * (size // len(label) + 1))[:size]


def request_of(label, size):
    return f'? {label} {size}\n'.encode() + body_of(label, size)


def response_to(head, body, client):
    return b'!' + head[1:] + f' {name} {client[0]} {client[1]}\n'.encode() + body


def parse_response(data):
    head, _, body = data.partition(b'\n')
    _, label, size, server, address, source_port = head.decode().split()
    return dict(label=label, server=server, seen=dict(address=address, port=int(source_port)),
                isIntact=body == body_of(label, int(size)))


def serve_connection(connection, client):
    with connection, connection.makefile('rb') as stream:
        try:
            while (head := stream.readline()).startswith(b'?'):
                connection.sendall(response_to(head[:-1], stream.read(int(head.split()[2])), client))
        except OSError:
            pass


def accept(listener):
    while True:
        start_new_thread(serve_connection, listener.accept())


def receive_datagrams(key, udp):
    """Every UDP socket answers requests, so a server can call its client back."""
    with udp:
        while key in sockets:
            try:
                data, destination, _, source = udp.recvmsg(65535, 64)
                if data.startswith(b'?'):
                    head, _, body = data.partition(b'\n')
                    udp.sendmsg([response_to(head, body, source)], destination, 0, source)
                elif data:
                    report(event='datagram', key=key, source=dict(address=source[0], port=source[1]), **parse_response(data))
            except OSError as error:
                report(event='error', key=key, error=errno.errorcode[error.errno])


def wait(key, events):
    """Reports each retransmission of the oldest segment meanwhile."""
    tcp, reported = sockets[key], 0
    poll = select.poll()
    poll.register(tcp, events)
    while not poll.poll(POLL_MS):
        count = tcp.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 8)[TCPI_RETRANSMITS]
        if count > reported:
            report(event='retransmission', key=key, count=count)
        reported = count


def read(key):
    wait(key, select.POLLIN)
    return sockets[key].recv(1 << 18)


def do_open(key, protocol, version, port, remote=None):
    """With port 0, the kernel chooses. Connected sockets can share a port."""
    kind = socket.SOCK_STREAM if protocol == 'tcp' else socket.SOCK_DGRAM
    one = sockets[key] = socket.socket(socket.AF_INET if version == 4 else socket.AF_INET6, kind)
    if version == 6:
        one.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    if protocol == 'tcp':
        one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        one.setblocking(remote is None)
    if port != 0 and remote is not None:
        one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if port != 0 or remote is None:
        one.bind(('', port))
    if remote is not None:
        try:
            one.connect((remote['address'], remote['port']))
        except BlockingIOError as error:
            if error.errno != errno.EINPROGRESS:
                raise
    if protocol == 'udp':
        start_new_thread(receive_datagrams, (key, one))
    return dict(zip(('address', 'port'), one.getsockname()))


def do_exchange(key, label, size):
    rest = request_of(label, size)
    while rest:
        wait(key, select.POLLOUT)
        rest = rest[sockets[key].send(rest):]
    data = b''
    while b'\n' not in data or len(data) - data.index(b'\n') <= size:
        more = read(key)
        if not more:
            raise EOFError('closed by the server')
        data += more
    return parse_response(data)


def do_finish(key, first):
    """The side that closes first is left in TIME-WAIT."""
    if first == 'client':
        sockets[key].shutdown(socket.SHUT_WR)
    else:
        sockets[key].send(b'close\n')
    if extra := read(key):
        raise ValueError(f'unexpected data: {extra[:80]}')


def do_send(key, label, size, remote):
    sockets[key].sendto(request_of(label, size), (remote['address'], remote['port']))


def do_close(key):
    """Resets a connection that is still open."""
    one = sockets.pop(key)
    if one.type == socket.SOCK_STREAM:
        one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
        return one.close()
    try:
        one.shutdown(socket.SHUT_RD)  # Wakes the reader, even though it fails on an unconnected socket.
    except OSError:
        pass


def do_ping():
    pass


def do_crash():
    os._exit(1)


def run(call, action, **arguments):
    try:
        report(call=call, result=globals()[f'do_{action}'](**arguments))
    except Exception as error:
        report(call=call, error=errno.errorcode.get(getattr(error, 'errno', None), repr(error)))


def own_addresses():
    with socket.socket() as any_socket:
        for _, device in socket.if_nameindex():
            try:
                yield socket.inet_ntoa(fcntl.ioctl(any_socket, SIOCGIFADDR, struct.pack('40s', device.encode()))[20:24])
            except OSError:
                pass


signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
control.connect(path)
for version in 4, 6:
    do_open(f'listener{version}', 'tcp', version, int(port))
    sockets[f'listener{version}'].listen(1024)
    start_new_thread(accept, (sockets[f'listener{version}'],))
    do_open(f'server{version}', 'udp', version, int(port))
if group == host:
    # A node's route to its tasks has another source address than the one that they call.
    sockets['server4'].setsockopt(socket.IPPROTO_IP, IP_PKTINFO, 1)
    sockets['server6'].setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
report(name=name, group=group, host=host, addresses=list(own_addresses()))
for line in control.makefile():
    command = json.loads(line)
    if command['action'] in ('exchange', 'finish'):
        start_new_thread(run, (), command)
    else:
        run(**command)
