# task.py SOCKET NODE SLOT [VOLUME]: a task that stays connected to task-recorder.ts for as long as it lives.
import json
import os
import signal
import socket
import sys
import time

# A replacement that does not wait for this process overlaps with it for so long.
STOP_SECONDS = 0.5
MARK = '/mnt/has-data'

path, node, slot, *volumes = sys.argv[1:]
is_empty = bool(volumes) and not os.path.exists(MARK)
if is_empty:
    open(MARK, 'w').close()

recorder = socket.socket(socket.AF_UNIX)
recorder.connect(path)
recorder.sendall(json.dumps({'node': node, 'slot': slot, 'newVolumes': volumes if is_empty else []}).encode() + b'\n')


def stop(*_):
    recorder.sendall(b'stopping\n')
    time.sleep(STOP_SECONDS)
    sys.exit(0)


signal.signal(signal.SIGTERM, stop)
recorder.recv(1)
sys.exit(1)
