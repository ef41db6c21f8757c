# want: journal: /
storage:
  journal: {size: 2Gi, className: fast}
insecure: true
