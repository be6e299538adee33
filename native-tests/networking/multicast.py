# multicast.py send|receive ADDRESS: one datagram to a group or the broadcast address, without naming an interface.
import socket
import sys

PORT = 5007
mode, address = sys.argv[1:3]
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
if mode == 'send':
    udp.sendto(b'hello', (address, PORT))
else:
    udp.bind((address, PORT))
    if address != '255.255.255.255':
        udp.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(address) + bytes(4))
    print('listening')
    print(udp.recv(100).decode())
