services:
  hardened:
    restart: always
    logging: {driver: local}
    environment: {TZ: UTC}
