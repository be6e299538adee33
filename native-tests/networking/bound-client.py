"""bound-client.py tcp|udp ADDRESS PORT BYTES DEVICE [SOURCE]: sends that many bytes from a socket that is bound to the
device, unless that is "", and to the source address. Prints the size of the TCP echo, or the UDP reply."""
import socket
import sys
import threading

protocol, address, port, size, device, *source = sys.argv[1:]
s = socket.socket(socket.AF_INET6 if ':' in address else socket.AF_INET,
                  socket.SOCK_STREAM if protocol == 'tcp' else socket.SOCK_DGRAM)
s.settimeout(30)
s.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device.encode())
if source:
    s.bind((source[0], 0))
s.connect((address, int(port)))
threading.Thread(target=s.sendall, args=(b'x' * int(size),), daemon=True).start()
if protocol == 'tcp':
    print(len(s.makefile('rb').read(int(size))), end='')
else:
    print(s.recv(65535).decode(), end='')
