package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// PermissionError is a refusal because of the principal's ACLs. Its message has the commands that grant them.
type PermissionError struct {
	error
	Missing []Permission
	// ClusterID is set if the error comes from a snapshot.
	ClusterID string
}

func (e *PermissionError) Unwrap() error { return e.error }

// RefuseWithout returns a [PermissionError] for a change, or nil if no permission is missing.
func (c *Client) RefuseWithout(missing []Permission) error {
	if len(missing) == 0 {
		return nil
	}
	return newPermissionError(missing, c.login(), "nothing was changed")
}

func (s *Snapshot) permissionError(missing []Permission, problem string) error {
	err := newPermissionError(missing, s.Login, problem)
	err.ClusterID = s.ClusterID
	return err
}

// DeniedReads returns the permissions without which a topic's settings, or a log that matters, could not be read.
func (s *Snapshot) DeniedReads() (missing []Permission) {
	for _, t := range s.Topics {
		if t.needsDescribeConfigs {
			missing = append(missing, OnTopics([]string{t.Name}, OpDescribeConfigs)...)
		}
		needsRead := func(p Partition) bool { return slices.ContainsFunc(p.Logs, func(l Log) bool { return l.NeedsRead }) }
		if slices.ContainsFunc(t.Partitions, needsRead) {
			missing = append(missing, OnTopics([]string{t.Name}, OpRead)...)
		}
	}
	return missing
}

// ExplainUnread adds the grants for [Snapshot.DeniedReads] to the failure of a command. The kind of the error stays,
// because the command may have changed something.
func (s *Snapshot) ExplainUnread(err error) error {
	missing := s.DeniedReads()
	if _, explained := errors.AsType[*PermissionError](err); err == nil || explained || len(missing) == 0 {
		return err
	}
	grants := GrantSteps(missing, s.Login)
	return errors.Join(err, advice.ErrorWithSteps("An administrator can grant that unless a DENY rule forbids it", grants))
}

func newPermissionError(missing []Permission, login Login, problem string) *PermissionError {
	if len(missing) > 0 {
		problem += fmt.Sprintf(". You need %s, which an administrator can grant unless a DENY rule forbids it",
			DescribePermissions(missing))
	}
	err := advice.ErrorWithSteps(problem, GrantSteps(missing, login))
	return &PermissionError{error: errkind.Refused.Wrap(err), Missing: missing}
}

// Login describes where a client has connected, and as whom.
type Login struct {
	// Address lists the bootstrap servers.
	Address string
	// Principal is empty if only the brokers know it.
	Principal string
}

// GrantSteps returns the commands that grant the permissions to the login.
func GrantSteps(permissions []Permission, login Login) []advice.Step {
	return lo.Map(byOperation(permissions), func(alike []Permission, _ int) advice.Step {
		acl := advice.ACL{Resource: alike[0].Resource.String(), Operation: alike[0].Operation.String()}
		acl.Names = lo.Without(namesOf(alike), "")
		acl.Principal = login.Principal
		return advice.Step{Kind: advice.Grant, Targets: advice.Targets{ACL: &acl, Via: login.Address}}
	})
}

// DescribePermissions returns a phrase such as "ALTER on the cluster; READ on the topics orders and payments".
func DescribePermissions(permissions []Permission) string {
	var parts []string
	for _, alike := range byOperation(permissions) {
		parts = append(parts, fmt.Sprintf("%s on %s", alike[0].Operation, describeResources(alike)))
	}
	return strings.Join(parts, "; ")
}

// byOperation groups the permissions that differ only in their names.
func byOperation(permissions []Permission) [][]Permission {
	return lo.PartitionBy(permissions, func(p Permission) Permission {
		return Permission{Resource: p.Resource, Operation: p.Operation}
	})
}

// namesOf returns the names of the resources, or only the wildcard, which covers the others.
func namesOf(alike []Permission) []string {
	names := lo.Map(alike, func(p Permission, _ int) string { return p.Name })
	if slices.Contains(names, Wildcard) {
		return []string{Wildcard}
	}
	return names
}

func describeResources(alike []Permission) string {
	kind := strings.ReplaceAll(strings.ToLower(alike[0].Resource.String()), "_id", " ID")
	switch names := namesOf(alike); {
	case names[0] == Wildcard:
		return fmt.Sprintf("all %ss ('*')", kind)
	case len(names) == 1:
		return strings.TrimSpace("the " + kind + " " + names[0])
	default:
		return fmt.Sprintf("the %ss %s", kind, textutil.JoinFirst(names))
	}
}
