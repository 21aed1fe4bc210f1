package kafka

// Features lists what the patch on the running brokers supports. One broker with the minimal profile limits them all.
type Features struct {
	// Recovery is set if brokers save the records that they truncate, and hold clients during a repair. The commands
	// switchover, failover, salvage and quorum need that.
	Recovery bool
	// Settings is set if brokers know more settings than the list and the policy, such as the lag limit.
	Settings bool
	// Overrides is set if topics can have settings of their own, lists can contain racks, and leaders can have a lease.
	Overrides bool
}

// Features returns what the brokers support. Those whose profile is unknown count as having the full one.
func (s *Snapshot) Features() Features {
	isFull := len(s.MinimalBrokers()) == 0
	return Features{Recovery: isFull, Settings: isFull, Overrides: isFull && !s.Observers.ZooKeeper}
}

// PatchedBrokers returns the brokers that are known to run either profile, and those that are known not to.
func (s *Snapshot) PatchedBrokers() (with, without []int32) {
	with = s.BrokersWhere(func(b Broker) bool { return b.Minimal || s.States[b.ID].Generation > 0 })
	without = s.BrokersWhere(func(b Broker) bool {
		return b.Unpatched || s.States[b.ID].Answered && s.States[b.ID].Generation == 0
	})
	return with, without
}

// FullPatchBrokers returns the brokers that are known to run the full profile.
func (s *Snapshot) FullPatchBrokers() []int32 {
	return s.BrokersWhere(func(b Broker) bool { return s.States[b.ID].Reported() })
}

// MinimalBrokers returns the brokers that are known to run the minimal profile.
func (s *Snapshot) MinimalBrokers() []int32 {
	return s.BrokersWhere(func(b Broker) bool { return b.Minimal || s.States[b.ID].minimal })
}
