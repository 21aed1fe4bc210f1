package status

import (
	"slices"
	"strconv"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// checkWriteRulesDiffer finds the replicas that would treat writes differently from their peers, if they were elected.
func checkWriteRulesDiffer(f *Facts) *Finding {
	s := f.Snapshot
	finding := &Finding{}
	for i, rule := range kafka.WriteRules {
		if !slices.ContainsFunc(s.Brokers, func(b kafka.Broker) bool { return b.Rules[i].IsSet }) {
			continue
		}
		values := map[int32]kafka.RuleValue{}
		for _, b := range s.Brokers {
			values[b.ID] = b.Rules[i]
		}

		var own, usual kafka.RuleValue
		brokers, names := f.ReplicasWhere(func(p health.Partition, id int32) bool {
			peers := p.Replicas
			if !rule.IsLimit { // no value is worse than another, so the preferred leader decides
				peers = peers[:1]
			}
			peer, found := lo.Find(peers, func(peer int32) bool { return deviates(rule, values[id], values[peer]) })
			if !found || p.Topic.OverridesRule(i) {
				return false
			}
			own, usual = values[id], values[peer]
			return true
		})
		if len(brokers) > 0 {
			finding.Nodes, finding.Partitions = sortedUnion(finding.Nodes, brokers), lo.Union(finding.Partitions, names)
			finding.Explain("%s is %s on %s, but %s on other replicas of %s. Writes can fail or change after an election, so "+
				"set the same value.", rule.Key, textutil.Sanitize(own.Value), textutil.Brokers(brokers),
				textutil.Sanitize(usual.Value), textutil.JoinFirst(names))
		}
	}
	finding.Summary = Subject("broker", finding.Nodes, "has", "have") + " other rules for writes"
	return ifExplained(finding)
}

func deviates(rule kafka.WriteRule, own, peer kafka.RuleValue) bool {
	if own.Value == peer.Value || own.Value == "" || peer.Value == "" || !own.IsSet && !peer.IsSet {
		return false
	}
	ownLimit, _ := strconv.ParseInt(own.Value, 10, 64) // validated by the broker
	peerLimit, _ := strconv.ParseInt(peer.Value, 10, 64)
	return !rule.IsLimit || ownLimit < peerLimit
}
