# want: advertise: ['reprise-2.reprise.test.svc:9092', 'machines.example.org:30096']
outside: {enabled: true, type: NodePort, host: machines.example.org, security: PLAINTEXT}
insecure: true
