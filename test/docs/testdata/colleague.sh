# Follows "Someone has left" in operating/security.md, for someone who had backup.env and the admin token.
echo another-password > new-password
RESTIC_PASSWORD=choose-a-long-password restic -r "$SHARED/backups" --no-cache key passwd --new-password-file new-password
sed -i s/choose-a-long-password/another-password/ backup.env
supnode backups setup s3:https://s3.example.com/shop --env-file backup.env
supnode backups run shop/pgdata

former=$(cat cluster/admin.token)
supnode token create admin2 --role admin > new.token
mv new.token cluster/admin.token
supnode context add cluster --replace --ca-cert cluster/ca.pem --token-file cluster/admin.token \
  --addr https://10.0.0.1:8101,https://10.0.0.2:8101,https://10.0.0.3:8101
supnode token rm admin
exits 1 supnode ps --token "$former"
supnode ps
echo passed
