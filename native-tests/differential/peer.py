"""Both ends of the differential test's traffic. It describes addresses by their roles, which are equal on both sides.

peer.py serve NAME PORT                   answer TCP and UDP, for IPv4 and IPv6
peer.py ask HOST PORT SECONDS KIND...     print who answered, on which interface, and whom that server saw
peer.py layout NETWORK=SUBNET...          print the interfaces, the routes and the address of the hostname, as JSON
"""
import ipaddress
import json
import re
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

GROUP = '239.1.1.1'
# The subject "overlays" compares the routes for multicast and broadcast, once for all layouts.
OMITTED_ROUTES = ('fe80::/64', '224.0.0.0/4', '255.255.255.255')
# The addresses of the lab's hosts and routers are equal on both sides.
HOST_PREFIXES = ('192.168.56.', '198.51.100.')
IP_PKTINFO = 8  # linux/in.h
LARGE_BYTES = 4000
ATTEMPT_SECONDS = 2


def ip(*words):
    return json.loads(subprocess.check_output(['/usr/bin/ip', '-json', *words]))


def addresses():
    """Each interface's name and address with prefix, except for link-local addresses."""
    return [(link['ifname'], ipaddress.ip_interface(f"{entry['local']}/{entry['prefixlen']}"))
            for link in ip('address') for entry in link['addr_info'] if entry['scope'] != 'link']


def interfaces():
    """The interface of each address. A host's devices for containers have different names on the two sides."""
    return {str(address.ip): name if re.fullmatch(r'lo|eth\d+', name) else 'bridge' for name, address in addresses()}


def routes():
    return [route for family in ('-4', '-6') for route in ip(family, 'route') if route['dst'] not in OMITTED_ROUTES]


def gateways():
    return [route['gateway'] for route in routes() if route['dst'] == 'default']


def plain(address):
    return address.removeprefix('::ffff:')


def report(name, peer, local):
    return json.dumps({'name': name, 'peer': plain(peer), 'gateways': gateways(),
                       'at': interfaces().get(plain(local), 'a shared address')}).encode()


def serve_tcp(name, listener):
    while True:
        connection, peer = listener.accept()
        with connection:
            connection.sendall(report(name, peer[0], connection.getsockname()[0]))


def serve_udp(name, server):
    while True:
        request, [(_, _, info)], _, peer = server.recvmsg(65535, 64)
        local = socket.inet_ntop(server.family, info[8:12] if server.family == socket.AF_INET else info[:16])
        reply = report(name, peer[0], local).ljust(len(request))
        try:
            if request == b'second-port':
                with socket.socket(server.family, socket.SOCK_DGRAM) as second:
                    second.bind((local, 0))
                    second.sendto(reply, peer)
            else:
                # The routing table chooses the source address, as for most servers.
                server.sendto(reply, peer)
        except OSError as error:
            print(f'cannot reply to {peer}: {error}', file=sys.stderr)


def serve(name, port):
    udp4 = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    udp4.setsockopt(socket.IPPROTO_IP, IP_PKTINFO, 1)
    udp4.bind(('', int(port)))
    for device, address in addresses():
        if device == 'eth0' and address.version == 4:
            udp4.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + address.ip.packed)
    udp6 = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp6.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    udp6.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
    udp6.bind(('', int(port)))
    for server in (udp4, udp6):
        threading.Thread(target=serve_udp, args=(name, server), daemon=True).start()
    serve_tcp(name, socket.create_server(('', int(port)), family=socket.AF_INET6, dualstack_ipv6=True))


def exchange(host, port, kind):
    """The server's report. The host "gateway" is the default gateway, and "NAME/6" is the IPv6 address of NAME."""
    family = socket.AF_INET6 if ':' in host or host.endswith('/6') else socket.AF_INET
    host = gateways()[0] if host == 'gateway' else host.removesuffix('/6')
    target = socket.getaddrinfo(host, port, family)[0][4]
    with socket.socket(family, socket.SOCK_STREAM if kind == 'tcp' else socket.SOCK_DGRAM) as client:
        client.settimeout(ATTEMPT_SECONDS)
        if kind in ('tcp', 'udp', 'fragments'):
            client.connect(target)
        if kind == 'tcp':
            return client.makefile('rb').read()
        client.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        client.sendto(kind.encode().ljust(LARGE_BYTES if kind == 'fragments' else 0), target)
        return client.recv(65535)


def describe(seen):
    peer, own = seen['peer'], interfaces()
    if peer in seen['gateways']:
        peer = 'its gateway'
    elif peer in own:
        peer = f"the client's {own[peer]}"
    elif peer in gateways():
        peer = "the client's gateway"
    elif not peer.startswith(HOST_PREFIXES):
        peer = 'another address'
    return f"{seen['name']} sees {peer} on {seen['at']}"


def attempt(host, port, kind):
    try:
        reply = exchange(host, port, kind)
        return (True, describe(json.loads(reply))) if reply else (False, 'closed')
    except socket.gaierror:
        return False, 'unknown name'
    except OSError as error:
        # ICMP errors are rate-limited, so only TCP's reset is distinguished from silence.
        return False, 'refused' if kind == 'tcp' and isinstance(error, ConnectionRefusedError) else 'no reply'


def ask(host, port, seconds, *kinds):
    deadline = time.monotonic() + float(seconds)

    def persist(kind):
        while True:
            answered, result = attempt(host, port, kind)
            if answered or time.monotonic() > deadline:
                return answered, result
            time.sleep(0.1)

    answered, results = zip(*ThreadPoolExecutor().map(persist, kinds))
    is_uniform = len(set(results)) == 1 or not any(answered)
    print(results[0] if is_uniform else ', '.join(map(': '.join, zip(kinds, results))))


def layout(*networks):
    subnets = {ipaddress.ip_network(subnet): name for name, subnet in (word.split('=') for word in networks)}
    own = sorted((name, address.version, address) for name, address in addresses() if name != 'lo')

    def route_role(route):
        attached = [address.network for name, _, address in own if name == route['dev']]
        target = 'subnet' if route['dst'] in map(str, attached) else route['dst']
        hop = route.get('gateway')
        if hop in [str(network[1]) for network in attached]:
            hop = 'the first IPv6 address' if ':' in hop else 'the first address'
        return f"{target}{f' via {hop}' if hop else ''} on {route['dev']}"

    try:
        address = socket.gethostbyname(socket.gethostname())
        hostname = interfaces().get(address, 'a foreign address')
    except socket.gaierror:
        hostname = 'unknown name'
    print(json.dumps({
        'interfaces': ', '.join(f"{name} in {subnets.get(address.network, 'egress')}{' (IPv6)' * (version == 6)}"
                                for name, version, address in own),
        'routes': ', '.join(sorted(map(route_role, routes()))),
        'hostname': hostname,
    }))


{'serve': serve, 'ask': ask, 'layout': layout}[sys.argv[1]](*sys.argv[2:])
