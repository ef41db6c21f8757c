# Postgres needs wal_level=logical. Each run has a database and a replication slot of its own. A run that is cut
# short leaves them behind.
before: createdb $REPRISE_RUN && psql -qf schema.sql $REPRISE_RUN
check: dropdb --force $REPRISE_RUN
start-time: 3m
services:
  db: localhost:5432
programs:
  - name: shop
    command: exec psql -qf load.sql $REPRISE_RUN
    helper: true
liveness: http://127.0.0.1:{port}/alive
liveness-period: 2s
liveness-timeout: 5s
results:
  placed: psql -Atc "select json_build_object('after', orders) from orders" $REPRISE_RUN
expect:
  - "placed -> shop.public.orders: once by field after.id"
