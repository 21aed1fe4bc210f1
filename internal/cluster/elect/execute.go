package elect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/salvage"
)

// PrecautionDir is the subdirectory of an export for the records of replicas that only lose their truncation guard
// during an election. They normally keep these records, so a replay of the export does not read it.
const PrecautionDir = "precaution"

// resume finishes the rollback of an interrupted run, if there is one.
func (r *run) resume(ctx context.Context) (resumed bool, err error) {
	saved, err := loadRollback(r.rollbackFile)
	if saved == nil {
		return false, err
	}
	r.operator.Notify(Resuming{RollbackFile: r.rollbackFile})
	r.dir = saved.ExportDir
	if r.DryRun {
		return false, nil
	}
	if err := saved.finish(ctx, r.client, r.rollbackFile); err != nil {
		return false, err
	}
	r.snapshot, err = r.client.Inspect(ctx)
	return true, err
}

// execute approves and applies a plan, and rolls back its lists and assignments once await returns or anything fails.
// done is false after an error or a dry run.
func (r *run) execute(ctx context.Context, p safety.Plan, proposal Proposal, await func() error) (done bool, _ error) {
	losses, err := safety.Review(r.snapshot, p, true)
	if err != nil {
		r.operator.Notify(PlanRefused{})
		return false, err
	}
	proposal.Losses = losses
	if !r.SkipExport {
		proposal.ExportDir = r.dir
	}
	r.operator.Notify(proposal)
	if r.DryRun {
		return false, nil
	}
	if err := r.operator.Confirm(ctx, proposal); err != nil {
		return false, err
	}
	if !r.SkipExport {
		if err := r.export(ctx, losses); err != nil {
			return false, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	if err := salvage.MakeDir(filepath.Dir(r.rollbackFile)); err != nil {
		return false, err
	}
	saved := newRollback(r.snapshot, p, r.dir)
	if err := saved.save(r.rollbackFile); err != nil {
		return false, fmt.Errorf("nothing was changed: %w; name a writable directory with --export-dir", err)
	}

	err = safety.Apply(ctx, r.client, p, losses)
	if err == nil {
		err = await()
	}
	// Even an interrupted run must not leave an observer unlisted.
	rollbackErr := saved.finish(context.WithoutCancel(ctx), r.client, r.rollbackFile)
	err = errors.Join(err, rollbackErr)
	return err == nil, err
}

// export saves the records of the exportable losses.
func (r *run) export(ctx context.Context, losses []safety.Loss) error {
	byDir := map[string][]salvage.Range{}
	for _, loss := range losses {
		if !loss.Exportable() {
			continue
		}
		dir := r.dir
		if loss.Effect == safety.Unguarded {
			dir = filepath.Join(dir, PrecautionDir)
		}
		byDir[dir] = append(byDir[dir], salvage.Range{
			PartitionID: loss.PartitionID,
			Broker:      loss.Broker,
			From:        loss.From,
			Until:       loss.Until,
		})
	}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		export, err := salvage.FromBrokers(ctx, r.client, r.snapshot, byDir[dir], dir)
		if err != nil {
			return err
		}
		r.operator.Notify(Exported{Export: export})
	}
	return nil
}
