# Asks a web server twice in one connection, and sends a reset with a made-up sequence number between.
# Then it waits for a line, and asks again. It prints ADDRESS:PORT, and "answered" for each answer.
# usage: made-up-reset.py HOST PORT
import socket, struct, sys

DEADLINE_SECONDS = 60
RST = 4

def checksum(octets):
    """RFC 1071; the length is even."""
    total = sum(struct.unpack(f'!{len(octets) // 2}H', octets))
    while total >> 16:
        total = (total & 0xffff) + (total >> 16)
    return ~total & 0xffff

def ask(sock):
    sock.sendall(b'GET / HTTP/1.1\r\nHost: x\r\n\r\n')
    if not sock.recv(65536):
        sys.exit('closed by the other side')
    print('answered', flush=True)

def send_reset(sock):
    (source, from_port), (target, to_port) = sock.getsockname(), sock.getpeername()
    addresses = socket.inet_aton(source) + socket.inet_aton(target)
    parts = [from_port, to_port, 0x12345678, 0, 0x50, RST, 0, 0, 0]
    pseudo = addresses + struct.pack('!BBH', 0, socket.IPPROTO_TCP, 20)
    parts[7] = checksum(pseudo + struct.pack('!HHIIBBHHH', *parts))
    with socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        raw.sendto(struct.pack('!HHIIBBHHH', *parts), (target, 0))

sock = socket.create_connection((sys.argv[1], int(sys.argv[2])), DEADLINE_SECONDS)
sock.settimeout(DEADLINE_SECONDS)
print('%s:%d' % sock.getsockname(), flush=True)
ask(sock)
send_reset(sock)
ask(sock)
sys.stdin.readline()
ask(sock)
