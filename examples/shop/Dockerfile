FROM docker.io/library/debian:stable-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3 python3-psycopg2 && rm -rf /var/lib/apt/lists
COPY app.py /app.py
USER nobody
CMD ["/usr/bin/python3", "/app.py"]
