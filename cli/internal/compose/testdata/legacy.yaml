name: old
services:
  db:
    image: box
    restart: "no"
    ports: ["5432:5432"]
    healthcheck: {test: "true"}
    volumes: ["data:/data", "./conf:/conf:ro", "./conf/app.ini:/app.ini:ro", "./start.sh:/start.sh:ro", "/srv:/srv:ro"]
volumes:
  data:
