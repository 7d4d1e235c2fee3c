"""Sends its argument to server.py as a request, and prints the response. Without an argument it is the health check."""
import socket
import sys

SOCKET_PATH = "/run/gateway.sock"
TIMEOUT_S = 30

if __name__ == "__main__":
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(TIMEOUT_S)
        connection.connect(SOCKET_PATH)
        connection.sendall("".join(sys.argv[1:]).encode() + b"\n")
        response = connection.makefile().readline()
    print(response, end="")
    sys.exit(0 if response else 1)
