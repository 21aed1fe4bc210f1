package status

import (
	"slices"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// This file contains the checks for what the principal may not see.

const (
	permissionMissing ID = "permission-missing"
	topicsHidden      ID = "topics-hidden"
	topicsExcluded    ID = "topics-excluded"
)

// checkPermissionMissing ignores the ACLs on all topics if the operator has chosen the visible ones, and those suffice.
func checkPermissionMissing(f *Facts) *Finding {
	s := f.Snapshot
	missing := s.DeniedReads()
	if !s.Visibility.Accepted || len(s.Missing) > 0 {
		missing = slices.Concat(s.Visibility.Missing, missing)
	}
	if len(missing) == 0 {
		return nil
	}
	finding := &Finding{Advice: kafka.GrantSteps(missing, s.Login)}
	return finding.Explain("This principal lacks %s. A DENY rule overrides any grant.", kafka.DescribePermissions(missing))
}

func checkTopicsHidden(f *Facts) *Finding {
	v := f.Snapshot.Visibility
	if !v.Partial || v.Accepted {
		return nil
	}
	finding := &Finding{Title: viewPartial, Summary: "topics may be hidden from this principal"}
	finding.Explain("Kafka omits the topics that a principal may not describe, so their state is unknown.")
	if len(v.Missing) == 0 {
		finding.Summary = "topics are hidden from this principal"
		finding.Explain("%s.", kafka.HowToFindHidden)
	}
	return finding.Explain("To work with the others, add --visible-topics-only.")
}

func checkTopicsExcluded(f *Facts) *Finding {
	if v := f.Snapshot.Visibility; !v.Partial || !v.Accepted {
		return nil
	}
	return new(Finding).Explain("This covers only the %s that this principal may describe.",
		textutil.Count(len(f.Snapshot.Topics), "topic"))
}

func checkLogsUnread(f *Facts) *Finding {
	var names []string
	for _, t := range f.Snapshot.Topics {
		if t.Unreadable {
			names = append(names, t.Name)
		}
	}
	return aboutTopics(names, "Without READ on %s, replicas are compared by their offsets. A replica that stops "+
		"fetching an idle partition is noticed only after the next write.")
}
