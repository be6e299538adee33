# A web server on port 80 that answers with its host name. On SIGTERM it refuses new connections, and answers those
# that it already has, however late it gets the CPU.
import select, signal, socket

listener = socket.create_server(('', 80), backlog=4096)
listener.setblocking(False)
stop_signal, signal_sink = socket.socketpair()
signal_sink.setblocking(False)
signal.set_wakeup_fd(signal_sink.fileno())
signal.signal(signal.SIGTERM, lambda *_: None)
RESPONSE = b'HTTP/1.0 200 OK\r\n\r\nHostname: %s\n' % socket.gethostname().encode()


def accept_all():
    clients = []
    while True:
        try:
            clients.append(listener.accept()[0])
        except BlockingIOError:
            return clients


stopping = False
while not stopping:
    stopping = stop_signal in select.select([listener, stop_signal], [], [])[0]
    clients = accept_all()
    if stopping:
        listener.close()
    for client in clients:
        with client:
            client.recv(4096)
            client.sendall(RESPONSE)
