# want: auth: true
auth: {enabled: true, secretName: reprise-auth}
schemaRegistry: {enabled: false}
