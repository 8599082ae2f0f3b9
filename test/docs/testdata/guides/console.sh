needs script
script_at bin/psql 'if [ -t 0 ]; then echo "console with $*"; else sed "s/^/ran /"; fi'
script_at bin/pg_dump 'echo "dump of $3"; echo progress >&2'
script_at app/manage.py 'echo "$SUPNODE_SUPERVISOR did $1"'
echo 'the fix' > fix.sql
start_node 1
cat > shop.yaml << 'END'
name: shop
children:
  - {id: db, command: sleep, args: [1000]}
  - {id: web, bundle: ./app, command: sleep, args: [1000]}
END
supnode apply --watch 0 shop.yaml
supnode stop shop/web
{ example '-it -- psql'; example 'pg_dump'; example 'manage.py migrate'; example 'manage.py shell'; } > commands
script -qec 'bash -e commands' /dev/null | has 'console with -U postgres' | has 'ran the fix' | has progress | has 'did migrate' | has 'did shell'
test "$(cat shop.sql)" = 'dump of shop'
