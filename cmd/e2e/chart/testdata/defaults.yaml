# want: empty-folder: replace
# want: cluster-size: 3
# want: insecure: true
insecure: true
