# Flink needs much CPU and memory to start, so the seeds run one at a time.
jobs: 1
start-time: 3m
feeds:
  - {topic: orders, file: ../spring/orders.jsonl}
# Flink resumes from its checkpoint. It commits offsets only for monitoring, and may do so before it commits their results.
expect:
  - "orders -> invoices: once by field id, via outbox"
