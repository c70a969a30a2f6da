"""A webhook on a single thread. /wrong commits the event's id before its work, /right commits both together."""
import json
import os
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer

import psycopg2


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            with closing(psycopg2.connect(os.environ["DATABASE_URL"])) as db:
                db.autocommit = self.path == "/wrong"
                cursor = db.cursor()
                cursor.execute("insert into keys (key) values (%s) on conflict do nothing", [event["id"]])
                is_new = cursor.rowcount == 1
                if is_new:
                    cursor.execute("update accounts set cents = cents + %s", [event["data"]["cents"]])
                db.commit()
            status, answer = 200, {"duplicate": not is_new}
        except psycopg2.Error:
            status, answer = 500, {}
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())


server = HTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
