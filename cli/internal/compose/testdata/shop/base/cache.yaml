services:
  cache:
    image: redis:7
    restart: on-failure
    volumes: ["./redis.conf:/etc/redis.conf:ro"]
