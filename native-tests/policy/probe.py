# probe.py DIRECTORY NAME: answers probes, and sends those that DIRECTORY/plan lists until each has got through.
#
# The plan is {"round": NUMBER, "targets": ["tcp ADDRESS PORT" | "udp ADDRESS PORT" | "icmp ADDRESS 0", ...], "held": [...]}.
# A connection to a target in "held" is opened once and then used in every round. Lines are appended to DIRECTORY/log:
#   reached ROUND SENDER TARGET      the sender has got a reply
#   held ROUND SENDER TARGET         the same, on a held connection
#   arrived ROUND SENDER TARGET NAME this process has got a request
#   swept ROUND SENDER               it has sent every probe of the round
import functools, json, os, random, resource, selectors, socket, struct, sys, time

DIRECTORY, NAME = sys.argv[1:]
POLL_SECONDS = 0.05
POLLS_PER_SWEEP = 5
# Before the first retransmission of a SYN.
CONNECT_SECONDS = 0.9
TCP_PORTS, UDP_PORT = (80, 5432), 5000
ECHO = {socket.AF_INET: (8, 0), socket.AF_INET6: (128, 129)}

selector = selectors.DefaultSelector()
log = os.open(f'{DIRECTORY}/log', os.O_WRONLY | os.O_APPEND | os.O_CREAT)
logged = set()
deadlines = {}
held = {}


def note(line):
    if line not in logged:
        logged.add(line)
        os.write(log, f'{line}\n'.encode())


def note_request(data):
    if data.startswith(b'reached '):
        note(f'arrived {data[8:].decode().strip()} {NAME}')


def watch(sock, handler, event=selectors.EVENT_READ):
    sock.setblocking(False)
    selector.register(sock, event, handler)
    return sock


def close(sock):
    deadlines.pop(sock, None)
    selector.unregister(sock)
    sock.close()


def accept(listener):
    watch(listener.accept()[0], echo)


def echo(sock):
    data = sock.recv(4096)
    if not data:
        return close(sock)
    note_request(data)
    sock.send(data)


def echo_datagram(sock):
    data, sender = sock.recvfrom(4096)
    note_request(data)
    sock.sendto(data, sender)


def read_reply(sock):
    data = sock.recv(4096)
    for line in data.decode().splitlines():
        note(line)
    if not data or sock in deadlines:
        close(sock)


def read_icmp(sock):
    packet = sock.recv(4096)
    message = packet[20:] if sock.family == socket.AF_INET else packet
    request, reply = ECHO[sock.family]
    if message[0] == request:
        note_request(message[8:])
    elif message[0] == reply:
        note(message[8:].decode().strip())


def echo_request(family, payload):
    body = struct.pack('!HH', os.getpid() & 0xffff, 0) + payload + b' ' * (len(payload) % 2)
    total = (ECHO[family][0] << 8) + sum(struct.unpack(f'!{len(body) // 2}H', body))
    return struct.pack('!BBH', ECHO[family][0], 0, ~(total % 0xffff) & 0xffff) + body


@functools.cache
def is_own(address):
    with socket.socket(socket.AF_INET6 if ':' in address else socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            sock.bind((address, 0))
            return True
        except OSError:
            return False


def send(target, line, is_held=False):
    protocol, address, port = target.split()
    family = socket.AF_INET6 if ':' in address else socket.AF_INET
    payload = f'{line}\n'.encode()
    if protocol == 'icmp':
        return icmp[family].sendto(echo_request(family, payload), (address, 0))
    if is_held and target in held:
        return held[target].send(payload)

    def connected(sock):
        sock.send(payload)
        selector.modify(sock, selectors.EVENT_READ, read_reply)
        if is_held and target not in held:
            held[target] = sock
            del deadlines[sock]

    sock = socket.socket(family, socket.SOCK_STREAM if protocol == 'tcp' else socket.SOCK_DGRAM)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
    watch(sock, connected, selectors.EVENT_WRITE).connect_ex((address, int(port)))
    deadlines[sock] = time.monotonic() + CONNECT_SECONDS


def sweep(plan, number):
    # The first sweep of a round sends every probe. The later ones take turns, each with one of the plan's "parts".
    parts = plan['parts'] if number > 0 else 1
    # Through its own VIP, a task may be allowed to reach only itself. A fixed number of probes could alternate with
    # another task's forever, so that the round robin always picks the other replica.
    own_vips = plan['vips'].get(NAME.split('.')[0], [])
    for kind, targets in (('reached', plan['targets'][number % parts::parts]), ('held', plan['held'])):
        for target in targets:
            line = f'{kind} {plan["round"]} {NAME} {target}'
            try:
                address = target.split()[1]
                if line not in logged and not is_own(address):
                    for _ in range(random.randint(2, 3) if address in own_vips else 1):
                        send(target, line, kind == 'held')
            except OSError:
                pass


def serve(seconds):
    end = time.monotonic() + seconds
    while True:
        for key, _ in selector.select(max(0, end - time.monotonic())):
            try:
                key.data(key.fileobj)
            except OSError:
                if key.data not in (accept, echo_datagram, read_icmp):
                    close(key.fileobj)
        if time.monotonic() >= end:
            return


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
for port in TCP_PORTS:
    watch(socket.create_server(('::', port), family=socket.AF_INET6, backlog=1024, dualstack_ipv6=True), accept)
watch(socket.socket(socket.AF_INET6, socket.SOCK_DGRAM), echo_datagram).bind(('::', UDP_PORT))
icmp = {family: watch(socket.socket(family, socket.SOCK_RAW, protocol), read_icmp)
        for family, protocol in ((socket.AF_INET, socket.IPPROTO_ICMP), (socket.AF_INET6, socket.IPPROTO_ICMPV6))}

current, polls = None, 0
while True:
    with open(f'{DIRECTORY}/plan') as file:
        plan = json.load(file)
    if plan['round'] != current:
        current, polls = plan['round'], 0
    if polls % POLLS_PER_SWEEP == 0:
        for sock in [sock for sock, end in deadlines.items() if polls == 0 or end < time.monotonic()]:
            close(sock)
        sweep(plan, polls // POLLS_PER_SWEEP)
    serve(POLL_SECONDS)
    polls += 1
    if polls == 2:
        note(f'swept {current} {NAME}')
