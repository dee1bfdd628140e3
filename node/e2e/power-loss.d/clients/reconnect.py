"""Completes one TLS handshake with the given host. Like Chromium, it reconnects immediately after a reset."""

import ssl
import sys

TIMEOUT_S = 30


def handshake(host: str) -> str:
    while True:
        try:
            ssl.get_server_certificate((host, 443), timeout=TIMEOUT_S)
        except TimeoutError:
            return "timeout"
        except OSError:
            continue
        return "ok"


if __name__ == "__main__":
    print(handshake(sys.argv[1]))
