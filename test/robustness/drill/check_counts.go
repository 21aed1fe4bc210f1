package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/recovery/state"
)

var noLoss = state.Loss{Certainty: state.Exactly}

// checkReport compares the incident report with the real loss.
func (d *drill) checkReport(ctx context.Context) error {
	output := d.run(ctx, []string{"salvage", "report", "-o", "json"})
	if output.Stdout == "" && output.Code != exit.Done {
		return d.checkSilence("salvage report")
	}

	var incident state.Report
	if err := json.Unmarshal([]byte(output.Stdout), &incident); err != nil {
		return fmt.Errorf("%w: it prints no incident report: %w", ErrBadAdvice, err)
	}
	d.reported = incident

	earlier, present := lo.FilterReject(incident.Topics, d.isOfPreviousAccount)
	err := cmp.Or(
		d.checkRows(d.previous, earlier),
		d.checkRows(d.account, present),
		d.checkTotal(incident, present),
		d.checkReportedOffsets(present),
	)
	if err != nil {
		d.logf("# the report: %s", lo.Must(json.Marshal(incident)))
	}
	return err
}

func (d *drill) isOfPreviousAccount(row state.TopicReport, _ int) bool {
	return row.Since.Before(d.began)
}

// checkOutcome verifies the rows that a command has printed, if any.
func (d *drill) checkOutcome(o outcome) error {
	if len(o.Incident) == 0 {
		return nil
	}
	return d.checkRows(d.account, lo.Reject(o.Incident, d.isOfPreviousAccount))
}

// checkStatusLoss requires that status has the count of the report.
func (d *drill) checkStatusLoss(ctx context.Context, r *report) error {
	if r.Loss == nil || *r.Loss == d.reported.Loss {
		return nil
	}

	d.updateAccount()
	if err := d.checkReport(ctx); err != nil || *r.Loss == d.reported.Loss {
		return err
	}
	return fmt.Errorf("%w: status has %s, and the report %s", ErrWrongCount, r.Loss, d.reported.Loss)
}

// checkTotal verifies the sum of the latest incident, unless the tool divides the account into several.
func (d *drill) checkTotal(incident state.Report, rows []state.TopicReport) error {
	isComparable := func(row state.TopicReport) bool { return row.Incident == incident.Incident && !row.Deleted }
	if len(rows) == 0 || !lo.EveryBy(rows, isComparable) {
		return nil
	}
	return d.checkCount(d.account, "the cluster", incident.Loss, d.partitions...)
}

// checkRows verifies each topic and partition. Leaving an elected partition out claims that it has lost nothing.
func (d *drill) checkRows(truth account, rows []state.TopicReport) error {
	topics := map[string]state.Loss{}
	partitions := map[Partition]state.Loss{}
	for _, row := range rows {
		if row.Deleted {
			continue
		}

		topics[row.Topic] = cmp.Or(topics[row.Topic], noLoss).Plus(row.Loss)
		for _, part := range row.Partitions {
			p := Partition{Topic: row.Topic, Index: part.Partition}
			partitions[p] = cmp.Or(partitions[p], noLoss).Plus(part.Loss)
		}
	}

	var err error
	for _, p := range d.partitions {
		if claim, isListed := partitions[p]; isListed || truth.elected[p] {
			err = cmp.Or(err, d.checkCount(truth, p.String(), cmp.Or(claim, noLoss), p))
		}
		if claim, isListed := topics[p.Topic]; isListed && p.Index == 0 {
			err = cmp.Or(err, d.checkCount(truth, p.Topic, claim, d.partitionsOf(p.Topic)...))
		}
	}
	return err
}

func (d *drill) checkCount(truth account, subject string, claim state.Loss, partitions ...Partition) error {
	var lost, countable int64
	for _, p := range partitions {
		lost += int64(len(truth.lost[p]))
		countable += int64(len(truth.countable[p]))
	}

	isExact := claim.Certainty == state.Exactly
	if claim.Records > 0 {
		check := CheckLowerBound
		if isExact {
			check = CheckExact
		}
		d.fire(check)
	}
	if claim.Records > countable || isExact && claim.Records < lost {
		return fmt.Errorf("%w: %s has lost %d acknowledged records and at most %d others, not %s",
			ErrWrongCount, subject, lost, countable-lost, claim)
	}
	return nil
}
