# Asks for a name every 2 ms until it has an address, and prints when that was, in milliseconds
# since 1970. usage: await-name.py NAME
import socket, struct, sys, time

labels = b''.join(bytes([len(part)]) + part.encode() for part in sys.argv[1].split('.')) + b'\0'
question = struct.pack('>HHHHHH', 7, 0x0100, 1, 0, 0, 0) + labels + struct.pack('>HH', 1, 1)
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sock.settimeout(60)
sock.connect(('127.0.0.11', 53))
print('asking', flush=True)
deadline = time.monotonic() + 120
while time.monotonic() < deadline:
    sock.send(question)
    if struct.unpack('>H', sock.recv(4096)[6:8])[0] > 0:
        print(round(time.time() * 1000), flush=True)
        break
    time.sleep(0.002)
