node: {name: n@N@, data_dir: n@N@}
cluster:
  servers:
    - {name: n1, addr: "@HOST@:7101"}
    - {name: n2, addr: "@HOST@:7102"}
    - {name: n3, addr: "@HOST@:7103"}
admin: {listen: "@HOST@:810@N@"}
exec:
  enabled: true
  allow: [/usr/**, /bin/*]
  users: ["@USER@"]
  uploads: uploads@N@
secrets: {key_file: secrets.key}
publish:
  allow: ["@HOST@"]
