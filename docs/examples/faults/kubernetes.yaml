# Brokers in the StatefulSet kafka, whose ids are the ordinals of their pods. $CONTEXT is the kubectl context of
# the test cluster. This example has never been run.
timeout: 3m
faults:
  - name: delete-pod
    aim: leader
    do: kubectl --context "$CONTEXT" delete pod "kafka-$NODE_ID" --grace-period=1
    undo: kubectl --context "$CONTEXT" wait pod "kafka-$NODE_ID" --for=condition=Ready --timeout=2m
