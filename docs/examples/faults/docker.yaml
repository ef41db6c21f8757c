# Brokers in Docker. This example has never been run.
names: {1: kafka-1, 2: kafka-2, 3: kafka-3}
faults:
  - name: kill
    aim: leader
    for: 15s..20s
    do: docker kill "$NODE_NAME"
    undo: docker start "$NODE_NAME"
  - name: freeze
    aim: coordinator
    for: 2s..15s
    do: docker pause "$NODE_NAME"
    undo: docker unpause "$NODE_NAME"
