# Apache Kafka on this machine, one broker at a time. $KAFKA_DIR is the absolute path of a folder with N.properties
# and N.pid for each broker N. kafka-server-start.sh is in the PATH.
faults:
  - name: kill
    aim: leader
    for: 2s..10s
    do: |
      pid=$(cat "$KAFKA_DIR/$NODE_ID.pid")
      kill -KILL "$pid"
      while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    undo: &start |
      cd "$KAFKA_DIR"
      if kill -0 "$(cat "$NODE_ID.pid")" 2>/dev/null; then exit; fi
      kafka-server-start.sh "$PWD/$NODE_ID.properties" >>"$NODE_ID.log" 2>&1 &
      echo $! >"$NODE_ID.pid"
      sleep 1
      kill -0 $! || { tail -n 3 "$NODE_ID.log"; exit 1; }
  - name: stop
    for: 1s..3s
    do: |
      pid=$(cat "$KAFKA_DIR/$NODE_ID.pid")
      kill -TERM "$pid"
      while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    undo: *start
  - name: freeze
    for: 2s..14s
    do: kill -STOP "$(cat "$KAFKA_DIR/$NODE_ID.pid")"
    undo: kill -CONT "$(cat "$KAFKA_DIR/$NODE_ID.pid")"
