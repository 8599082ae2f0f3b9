package harness

import "path/filepath"

// postgresEntrypoint follows the conventions of the official image.
const postgresEntrypoint = `#!/bin/sh -e
case $1 in -*) set -- postgres "$@"; esac
if [ "$1" = postgres ] && [ ! -e $PGDATA/PG_VERSION ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb --no-sync --auth=trust --pwfile=/tmp/password
  echo 'host all all all scram-sha-256' >> $PGDATA/pg_hba.conf
  echo "listen_addresses = '*'" >> $PGDATA/postgresql.conf
fi
exec "$@"
`

// PushPostgres pushes shop/postgres:17, whose containers must mount /usr.
func (s *Sandbox) PushPostgres() {
	bin, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(bin) == 0 {
		s.Skip("needs Debian's postgresql")
	}
	s.Build("busybox", "")
	s.Write("pg/entrypoint", postgresEntrypoint)
	s.Write("pg/Containerfile", `FROM localhost/busybox
ENV PGDATA=/var/lib/postgresql/data PATH=/bin:`+bin[0]+`
RUN ln -s usr/lib /lib && ln -s usr/lib64 /lib64 && echo postgres:x:70:70::/:/bin/sh >> /etc/passwd && \
  mkdir -pm 1777 /tmp /var/run/postgresql $PGDATA && chown postgres $PGDATA
COPY entrypoint /
USER postgres
VOLUME /var/lib/postgresql/data
STOPSIGNAL SIGINT
ENTRYPOINT ["/entrypoint"]
CMD ["postgres"]
`)
	s.RunOn(Builder, s.Expand("BUILDAH_ISOLATION=chroot podman build -q -t pg pg; podman push -q pg REGISTRY/shop/postgres:17"))
}
