# The README's app as a Compose project.
name: shop
services:
  db:
    image: postgres:17
    restart: always
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: ["pgdata:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1 -U postgres, interval: 5s, retries: 30}
  web:
    image: registry.example.com/shop/web:2.1
    restart: always
    environment:
      DB_PASSWORD: ${DB_PASSWORD}
    expose: [3000]
    healthcheck: {test: wget -qO- 127.0.0.1:3000/local, interval: 5s}
    depends_on:
      db: {condition: service_healthy}
    deploy: {replicas: 3}
    x-supnode:
      route: shop.example.com
      on_disconnect: keep
      replace_after: 10s
volumes:
  pgdata:
