"""The tutorial's web app. A POST stores an order in PostgreSQL, and a GET counts the orders."""

import os
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2


def query(sql):
    with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as db, db, db.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchone()[0] if cursor.description else None


class Shop(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer("orders: %d\n", "SELECT count(*) FROM orders")

    def do_POST(self):
        self.answer("stored order %d\n", "INSERT INTO orders DEFAULT VALUES RETURNING id")

    def answer(self, text, sql):
        try:
            body = text % query(sql)
        except psycopg2.OperationalError:
            self.send_error(503, "The database is unavailable")
            return
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write(body.encode())


# The lock keeps replicas that start together from creating the table twice.
query("SELECT pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY)")
ThreadingHTTPServer(("0.0.0.0", int(os.environ["PORT"])), Shop).serve_forever()
