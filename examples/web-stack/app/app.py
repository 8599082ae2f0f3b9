"""Records each visit in PostgreSQL and counts it in Redis."""
import json
import os
import signal
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2
import redis

VERSION = "v1"
cache = redis.from_url(os.environ["REDIS_URL"])
db = psycopg2.connect("")  # configured by the PG* variables
db.autocommit = True


def visit():
    try:
        with db.cursor() as cursor:
            cursor.execute("INSERT INTO visits (version) VALUES (%s) RETURNING id", [VERSION])
            return {"visit": cursor.fetchone()[0], "hits": cache.incr("hits")}
    except psycopg2.OperationalError as error:
        # Let it crash: the supervisor restarts the app, which reconnects.
        print(error, flush=True)
        os._exit(1)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        reply = {"version": VERSION, "replica": os.environ["SUPNODE_CHILD"], "node": os.environ["SUPNODE_NODE"]}
        if self.path != "/health":
            reply |= visit()
        body = json.dumps(reply).encode() + b"\n"
        self.send_response(503 if VERSION == "broken" else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


class Server(ThreadingHTTPServer):
    daemon_threads = False  # finish open requests before exiting
    request_queue_size = 128


with Server((os.environ["HOST"], int(os.environ["PORT"])), Handler) as server:
    signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
    server.serve_forever(poll_interval=0.1)
