"""The format of docs/reference/wire-formats.md once more, by Python's cryptography. Reads cases as JSON, writes their datagrams."""
import json
import struct
import sys

from cryptography.hazmat.primitives.ciphers.aead import AESOCB3
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF


def datagrams(seed, ring, network, created, sender, receiver, vni, lane, sequence, text, pieces):
    of_network = HKDF(SHA256(), 32, None, f"tapmesh network 1 {network} {created}".encode()).derive(
        bytes.fromhex(seed + "".join(ring)))
    of_way = HKDF(SHA256(), 20, bytes.fromhex(sender["salt"] + receiver["salt"]),
                  f"tapmesh tunnel 2 {sender['node']} {receiver['node']}".encode()).derive(of_network)
    text = bytes.fromhex(text)
    nonce = of_way[16:] + lane.to_bytes(2, "big") + sequence.to_bytes(6, "big")
    header = struct.pack("!B3xI12sHHB", 0x40, vni << 8, nonce, 0x88B6, len(text) + 16, pieces)
    record = AESOCB3(of_way[:16]).encrypt(nonce, text, header)
    size = -(-len(record) // pieces)
    return [(header + bytes([n]) + record[n * size:(n + 1) * size]).hex() for n in range(pieces)]


json.dump([datagrams(**case) for case in json.load(sys.stdin)], sys.stdout)
