PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH
needs initdb
# PostgreSQL refuses to run as root.
as_nobody() { unshare --map-user=nobody "$@"; }
as_nobody true || { echo "cannot create a user namespace"; exit 77; }
as_nobody initdb --no-sync -U postgres data
{ example 'CREATE ROLE' | grep -v password; echo "SELECT rolname FROM pg_roles WHERE rolcanlogin AND rolconfig = '{role=postgres}';"; } |
  as_nobody postgres --single -D data -c exit_on_error=on postgres | has '"shop_a"'
