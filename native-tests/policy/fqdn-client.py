"""A client for fqdn.test.ts. It resolves names with the C library. Run as: fqdn-client.py COMMAND ARGUMENT..."""
import concurrent.futures, socket, sys, time

PORT = 7001


def loop(*names):
    """Connects to each name in both families until it is stopped, and fails at the first error."""
    while True:
        for name in names:
            for family in socket.AF_INET, socket.AF_INET6:
                address = socket.getaddrinfo(name, PORT, family, socket.SOCK_STREAM)[0][4][0]
                with socket.create_connection((address, PORT), 30) as connection:
                    connection.send(b'x')
                    assert connection.recv(1) == b'x'
        print(address, flush=True)
        time.sleep(0.25)


def probe(*targets):
    """Prints the targets, HOST or HOST/PORT, that accept a connection."""
    def accepts(target):
        host, _, port = target.partition('/')
        try:
            return socket.create_connection((host, int(port or PORT)), 1) and target
        except TimeoutError:
            return None
    print(*filter(None, concurrent.futures.ThreadPoolExecutor(16).map(accepts, targets)))


def hold(host):
    """Uses one connection for each line of input, which is the time to wait in seconds."""
    connection = socket.create_connection((host, PORT), 30)
    print(connection.getpeername()[0], flush=True)
    for line in sys.stdin:
        connection.settimeout(int(line))
        try:
            connection.send(b'x')
            print('echo' if connection.recv(1) else 'closed', flush=True)
        except OSError as error:
            print(error, flush=True)


globals()[sys.argv[1]](*sys.argv[2:])
