program /opt/shop/web
start_node 1 'routes: {http: ":80", https: ":443", acme: {directory: self-signed}}'
example 'shop-STAGE' > shop.template.yaml
shows 'secrets put'
supnode exec shop-staging/web -- printenv APP_ENV DB_PASSWORD | has $'staging\nfirst-password'
supnode exec shop-production/web -- printenv APP_ENV DB_PASSWORD | has $'production\nsecond-password'
get() { curl -fsSk --noproxy '*' --connect-to ::127.0.0.1: "https://$1.example.com"; }
await 'get staging && get shop'
supnode rm --force shop-staging
await '! get staging'
get shop

example 'services:' > compose.yaml
printf '%s\n' TAG=2.2 DOMAIN=staging.example.com > staging.env
shows 'supnode convert' | has staging.example.com
