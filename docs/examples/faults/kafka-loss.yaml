# Loses records with acks=1: a leader acknowledges what its frozen followers lack, and dies. The set-up is that
# of kafka.yaml.
faults:
  - name: freeze-followers-kill-leader
    aim: leader
    for: 15s..20s # long enough for a follower to take over
    do: |
      cd "$KAFKA_DIR"
      for id in $OTHER_IDS; do kill -STOP "$(cat "$id.pid")"; done
      sleep "${FREEZE_SECONDS:-3}"
      pid=$(cat "$NODE_ID.pid")
      kill -KILL "$pid"
      for id in $OTHER_IDS; do kill -CONT "$(cat "$id.pid")"; done
      while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done
    undo: |
      cd "$KAFKA_DIR"
      for id in $OTHER_IDS; do kill -CONT "$(cat "$id.pid")"; done # in case do has failed halfway
      if kill -0 "$(cat "$NODE_ID.pid")" 2>/dev/null; then exit; fi
      kafka-server-start.sh "$PWD/$NODE_ID.properties" >>"$NODE_ID.log" 2>&1 &
      echo $! >"$NODE_ID.pid"
      sleep 1
      kill -0 $! || { tail -n 3 "$NODE_ID.log"; exit 1; }
