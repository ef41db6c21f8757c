package plan

// drawReplicaSettings gives a quarter of the plans spare replicas. In half of those with a copy rate,
// Kafka's throttles take that rate over.
func (g *generator) drawReplicaSettings() {
	s, c := g.seed.Split("replica settings"), &g.plan.Config
	if c.Older {
		return
	}
	if c.SpareReplicas = s.Chance(1, 4); s.Chance(1, 2) {
		return
	}
	sides := s.Between(1, 3)
	c.LeaderThrottle, c.FollowerThrottle = sides%2*c.CopyRate, sides/2*c.CopyRate
	c.CopyRate *= 8
}
