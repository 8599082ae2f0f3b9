"""Plays one role of a story. The arguments are the role, the release and its quality."""
import http.server, os, signal, sys, threading, time

role, release, quality = sys.argv[1:4]
if quality == "exiting":
    sys.exit(1)
if quality == "never-ready":
    signal.pause()
time.sleep({"slow": 5, "migrating": 35}.get(quality, 0))
if role == "migrate":
    sys.exit(0)
if quality == "crashing":
    threading.Timer(4, os._exit, [1]).start()
if role != "web":
    signal.pause()


class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if quality == "erroring" else 200)
        self.end_headers()
        self.wfile.write(release.encode())

    def log_message(self, *args):
        pass


http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Page).serve_forever()
