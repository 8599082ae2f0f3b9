# Builds the images $1 (PostgreSQL) and $2 (the web app) from this machine's programs, and pushes them.
umask 022

# populate ROOT FILE... copies busybox, and the files with their libraries.
populate() {
  mkdir -p "$1"/{bin,etc}
  mkdir -m 1777 "$1/tmp"
  cp "$(command -v busybox)" "$1/bin/"
  for name in sh cat sleep sync wget; do ln -s busybox "$1/bin/$name"; done
  cp -L --parents "${@:2}" $(ldd "${@:2}" "$1/bin/busybox" | grep -oP '/\S+(?= \(0x)' | sort -u) "$1"
}

# push ROOT NAME INSTRUCTION...
push() {
  local changes=("${@:3}") name=mirror.example.com:5000/$2
  tar -cC "$1" . | podman import -q "${changes[@]/#/--change=}" - "$name"
  podman push -q --tls-verify=false "$name"
}

pg=$(ls -dv /usr/lib/postgresql/*/bin/postgres | tail -n 1)
pg=${pg%/bin/postgres}
data=/var/lib/postgresql/data
populate db "$pg"/bin/{postgres,initdb,pg_isready,pg_basebackup,psql} "$pg"/lib/{plpgsql,dict_snowball}.so
cp -r --parents "${pg/lib/share}" db
mkdir -p db/usr/share/zoneinfo
echo 'postgres:x:999:999::/:/bin/sh' > db/etc/passwd
install -d -o 999 -g 999 -m 700 db$data db/var/run/postgresql
# Like the official image, it creates a database in an empty volume. It also adopts a new password.
cat > db/start << 'END'
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  initdb --auth=trust
  echo 'host all all all password' >> "$PGDATA/pg_hba.conf"
  sync "$PGDATA/pg_hba.conf"
  echo 'create table visits (n int)' | postgres --single
fi
echo "alter role postgres password '$POSTGRES_PASSWORD'" | postgres --single
exec postgres -h '*' -c jit=off -c shared_buffers=16MB
END
push db "library/$1" 'USER postgres' "VOLUME $data" "ENV PGDATA=$data" "ENV PATH=$pg/bin:/bin" 'STOPSIGNAL SIGINT' 'CMD ["sh", "-e", "/start"]'

populate web /mnt/bin/web
name=${2#*/}
for version in "${name#*:}" next crashing failing migrating; do
  push web "${name%:*}:$version" "ENV VERSION=$version" 'ENV PGSSLMODE=disable' 'ENV PROVIDER=http://10.0.0.254/pay' \
    'ENV WORK=http://10.0.0.254/work' 'CMD ["/mnt/bin/web"]'
done
rm -r db web
