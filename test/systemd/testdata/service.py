# Usage: python3 service.py PORT MIB
# A web service that leaks until only that much memory is available, and then with each request.
import datetime, gzip, http.server, json, re, sys, uuid

port, margin = map(int, sys.argv[1:])


def available():
    with open("/proc/meminfo") as meminfo:
        return int(re.search(r"MemAvailable: *(\d+)", meminfo.read())[1]) >> 10


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        kept.append(b"x" * (1 << 19))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(gzip.compress(json.dumps({"id": str(uuid.uuid4()), "at": str(datetime.datetime.now())}).encode()))


kept = []
while available() > margin:
    kept.append(b"x" * (8 << 20))
http.server.HTTPServer(("127.0.0.1", port), Handler).serve_forever()
