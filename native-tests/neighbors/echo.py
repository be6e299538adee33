"""Both ends of TCP echo connections. A TARGET is ADDRESS:PORT, or [ADDRESS]:PORT for IPv6.

  serve PORT               echoes in both families
  reach SECONDS TARGET...  retries until a connection to each target works, and prints as JSON the milliseconds that
                           this took and the targets that never worked
  hold TARGET...           keeps one connection to each target in use. For each line on stdin, it waits until every
                           connection has worked again, and prints the failures so far as JSON
  watch TARGET...          as hold, and also opens new connections all the time
"""
import json
import socket
import sys
import threading
import time

PAUSE_SECONDS = 0.05
ATTEMPT_SECONDS = 0.25
# Detects a hang.
SILENCE_SECONDS = 60


def spawn(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def connect(target, timeout):
    address, _, port = target.rpartition(':')
    return socket.create_connection((address.strip('[]'), int(port)), timeout)


def exchange(connection):
    connection.sendall(b'x')
    if connection.recv(1) != b'x':
        raise ConnectionError('closed')


def serve(port):
    def echo(connection):
        with connection:
            try:
                while data := connection.recv(4096):
                    connection.sendall(data)
            except OSError:
                pass

    server = socket.create_server(('::', int(port)), family=socket.AF_INET6, dualstack_ipv6=True)
    print('listening', flush=True)
    while True:
        spawn(echo, server.accept()[0])


def reach(seconds, *targets):
    start = time.monotonic()
    failures = {}

    def retry(target):
        while True:
            elapsed = time.monotonic() - start
            try:
                # Attempts get longer, so that a busy machine completes one.
                with connect(target, max(ATTEMPT_SECONDS, elapsed / 4)) as connection:
                    return exchange(connection)
            except OSError as error:
                if elapsed > float(seconds):
                    failures[target] = error
                    return
                time.sleep(PAUSE_SECONDS)

    for thread in [spawn(retry, target) for target in targets]:
        thread.join()
    print(json.dumps({'elapsedMs': round((time.monotonic() - start) * 1000),
                      'failures': [f'{target}: {error}' for target, error in failures.items()]}))


def hold(*targets, reconnects=False):
    rounds = dict.fromkeys(targets, 0)
    failures = {}

    def use(target):
        kind = 'open'
        try:
            held = connect(target, SILENCE_SECONDS)
            while True:
                kind = 'open'
                exchange(held)
                if reconnects:
                    kind = 'new'
                    with connect(target, SILENCE_SECONDS) as connection:
                        exchange(connection)
                rounds[target] += 1
                time.sleep(PAUSE_SECONDS)
        except OSError as error:
            failures[target] = f'{kind} connection to {target}: {error}'

    for target in targets:
        spawn(use, target)
    for _ in sys.stdin:
        # The current round may have begun before the request.
        wanted = {target: count + 2 for target, count in rounds.items()}
        while any(rounds[target] < wanted[target] and target not in failures for target in targets):
            time.sleep(PAUSE_SECONDS)
        print(json.dumps(list(failures.values())), flush=True)


def watch(*targets):
    hold(*targets, reconnects=True)


{'serve': serve, 'reach': reach, 'hold': hold, 'watch': watch}[sys.argv[1]](*sys.argv[2:])
