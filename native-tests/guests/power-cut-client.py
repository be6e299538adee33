# The API client of power-cut.test.ts. It is not TypeScript because an emulated CPU takes much longer to start Node.
# A fact is a line "KIND NAME".
#
#   write PREFIX NODE...   changes the cluster through all nodes at once, without end. Prints "NODE FACT" for each
#                          acknowledged change, and "NODE error TEXT" for each other one
#   check NODE...          waits until each node has the facts on standard input. Prints "NODE FACT" for those it lacks
import binascii
import itertools
import json
import os
import socket
import sys
import threading
import time

CHECK_SECONDS = 120


class ApiError(Exception):
    pass


def request(node, path, body=None):
    with open(f'/run/tapmesh-lab/lab/{node}/init') as init:
        pid = init.read().split()[0]
    data = '' if body is None else json.dumps(body)
    head = f'GET /v1/{path} HTTP/1.0' if body is None else \
        f'POST /v1/{path} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {len(data)}'
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f'/proc/{pid}/root/run/tapmesh/tapmesh.sock')
        connection.sendall(f'{head}\r\nHost: tapmesh\r\n\r\n{data}'.encode())
        response = connection.makefile('rb').read().decode()
    text = response.partition('\r\n\r\n')[2]
    if not response.startswith('HTTP/1.1 2'):
        raise ApiError(' '.join(text.split()))
    return json.loads(text)


def content_of(name):
    return binascii.b2a_base64(name.encode(), newline=False).decode()


def write(prefix, node):
    for number in itertools.count():
        name = f'{prefix}-{node}-{number}'
        kind, path, body = [
            ('label', 'services/labeled/update', {'labelsAdd': {name: ''}}),
            ('service', 'services', {'name': name, 'replicas': 0, 'command': ['true']}),
            ('config', 'configs', {'name': name, 'data': content_of(name)}),
        ][(number + int(node[-1])) % 3]
        try:
            request(node, path, body)
            os.write(1, f'{node} {kind} {name}\n'.encode())
        except ApiError as error:
            os.write(1, f'{node} error {name}: {error}\n'.encode())
            time.sleep(1)


def facts_of(node):
    for voter in (request(node, 'cluster') or {}).get('voters', []):
        yield f'voter {voter}'
    for service in request(node, 'services'):
        yield f'service {service["name"]}'
        yield from (f'label {label}' for label in service['spec']['labels'])
    for name in [config['name'] for config in request(node, 'configs')]:
        if request(node, f'configs/{name}')['data'] == content_of(name):
            yield f'config {name}'


def check(nodes):
    expected = set(sys.stdin.read().splitlines())
    deadline = time.monotonic() + CHECK_SECONDS
    for node in nodes:
        while True:
            try:
                missing = expected - set(facts_of(node))
            except ApiError as error:
                missing = {f'error {error}'}
            if not missing or time.monotonic() > deadline:
                break
            time.sleep(2)
        for fact in sorted(missing):
            print(node, fact)


def exit_on_error(failure):
    sys.excepthook(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


if sys.argv[1] == 'check':
    check(sys.argv[2:])
else:
    threading.excepthook = exit_on_error
    for manager in sys.argv[3:]:
        threading.Thread(target=write, args=[sys.argv[2], manager]).start()
