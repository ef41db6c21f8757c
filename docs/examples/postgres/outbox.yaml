# Each run has a database of its own, so seeds can run side by side. A run that is cut short leaves it behind.
before: createdb $REPRISE_RUN && psql -qf schema.sql $REPRISE_RUN
check: dropdb --force $REPRISE_RUN
jobs: 6
instances: 2
services:
  db: localhost:5432
feeds:
  - {topic: orders, file: ../orders.jsonl}
results:
  saved: psql -Atc "select id, body from invoices" $REPRISE_RUN
expect:
  - "orders -> saved: once by key"
  - "orders -> invoices: at least once by key, via outbox"
