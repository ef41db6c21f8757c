# want: rack: zone-of-reprise-2
racks: {fromZone: true}
zoneSpread: DoNotSchedule
insecure: true
