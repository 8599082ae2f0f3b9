for name in curl gunicorn celery redis-server; do needs $name; done
ln -s /usr/bin/python3 bin/ # Debian's celery runs the first one in PATH
redis-server --save '' > redis.log &
start_node 1
trap 'supnode logs app' ERR
echo redis://127.0.0.1 | supnode secrets put app-db
script_at app/manage.py "touch $PWD/migrated"
cat > app/app.py << END
import os, time, celery

app = celery.Celery(broker=os.environ["DATABASE_URL"])

@app.task
def work():
    open("$PWD/begun", "w").close()
    while not os.path.exists("$PWD/proceed"):
        time.sleep(0.05)
    open("$PWD/finished", "w").close()

def wsgi(env, start):
    if env["PATH_INFO"] == "/work":
        work.delay()
    start("200 OK", [])
    return [b"migrated" if os.path.exists("$PWD/migrated") else b"too early"]
END
example 'id: release' > app.yaml
supnode apply app.yaml 2>&1 | tee apply.log
exits 1 grep -E 'without init_timeout|no ready probe' apply.log
await 'curl -s 127.0.0.1:8080 | has migrated'

# A task outlasts the stop signal of its worker.
curl -sS 127.0.0.1:8080/work
await 'test -e begun'
supnode stop app/worker 2> stop.log &
await 'supnode logs app/worker | has "Warm shutdown" || has waiting: < stop.log'
touch proceed
wait $!
test -e finished
