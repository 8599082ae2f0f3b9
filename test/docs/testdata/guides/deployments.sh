program dist/web
script_at dist/migrate 'echo migrated'
start_node 1
example 'min_healthy_time' | sed 's/min_healthy_time: 10s/min_healthy_time: 100ms/' > shop.yaml
supnode apply shop.yaml
await 'supnode logs shop/migrate | has migrated'
await 'supnode logs shop/web.2 | has "--port 8001"'
await 'curl -s 127.0.0.1:8080 | has web.4'
