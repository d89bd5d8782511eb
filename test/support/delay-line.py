"""The cables of hosts.ts where they have a delay or a firewall, for a kernel without netem.

    delay-line.py HOSTS MILLISECONDS [OPEN_PORT...]

Makes the TAP devices end-N and port-N for each host, and passes frames between the two after the
delay. With open ports, it drops every attempt to open a TCP connection to any other.
"""
import collections
import fcntl
import os
import select
import struct
import sys
import time

TUNSETIFF, TAP_WITHOUT_HEADER = 0x400454CA, 0x1002
hosts, delay_ms, *open_ports = map(int, sys.argv[1:])


def tap(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITHOUT_HEADER))
    return device


def is_forbidden(frame):
    if not open_ports or frame[12:14] != b"\x08\x00" or frame[23] != 6:
        return False
    tcp = frame[14 + 4 * (frame[14] & 15) :]
    is_syn = tcp[13] & 0x12 == 0x02
    return is_syn and int.from_bytes(tcp[2:4], "big") not in open_ports


other_end = {}
for index in range(hosts):
    end, port = tap(f"end-{index}"), tap(f"port-{index}")
    other_end.update({end: port, port: end})
print("ready", flush=True)

under_way = collections.deque()
while True:
    patience = max(0, under_way[0][0] - time.monotonic()) if under_way else None
    for device in select.select([sys.stdin, *other_end], [], [], patience)[0]:
        if device is sys.stdin:
            sys.exit()
        frame = os.read(device, 65536)
        if not is_forbidden(frame):
            under_way.append((time.monotonic() + delay_ms / 1000, other_end[device], frame))
    while under_way and under_way[0][0] <= time.monotonic():
        try:
            os.write(*under_way.popleft()[1:])
        except OSError:
            pass  # The device is down, and the frame is lost.
