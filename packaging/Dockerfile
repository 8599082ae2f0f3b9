# Run these commands in the root of the repository. docs/start/install.md explains them.
#
# docker build -f packaging/Dockerfile --tag=supnode .
# sed 's,allow: \[\],allow: [/usr/**],' packaging/supnode.yaml > supnode-docker.yaml
# docker run -d --name=supnode --restart unless-stopped --stop-timeout 1000 \
#   -v supnode:/var/lib/supnode -v supnode-volumes:/var/lib/supnode-volumes \
#   -v "$PWD/supnode-docker.yaml:/etc/supnode/supnode.yaml:ro" supnode
#
# Commands run inside the container, so add them in an image based on this one.
# /var/lib/supnode holds the node's identity and data, and /var/lib/supnode-volumes its named volumes.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w" -o /supnode ./cmd/supnode
RUN go build -C packaging -trimpath -o /notices ./notices && CGO_ENABLED=0 /notices ./cmd/supnode > /THIRD_PARTY_NOTICES

FROM debian:stable-slim
# The base image has no root certificates, which ACME and every other HTTPS client need.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /supnode /usr/bin/supnode
COPY --from=build /THIRD_PARTY_NOTICES /usr/share/licenses/supnode/
COPY packaging/supnode.yaml /etc/supnode/supnode.yaml
VOLUME /var/lib/supnode /var/lib/supnode-volumes
EXPOSE 7101 8101
ENV SUPNODE_RESTART_ON_CRASH=1
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/bin/supnode"]
CMD ["start", "--config", "/etc/supnode/supnode.yaml"]
