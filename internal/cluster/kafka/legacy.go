package kafka

import "context"

// ReadLogs reads all logs of s again. It goes away with its last caller; use [Client.Inspect].
func (c *Client) ReadLogs(ctx context.Context, s *Snapshot, _ bool, _ func(*Topic, *Partition, int32) bool) error {
	(&inspection{Client: c}).readLogs(ctx, s)
	return ctx.Err()
}

// FindDiverged does nothing. It goes away with its last caller; use [Client.Inspect].
func (c *Client) FindDiverged(ctx context.Context, _ *Snapshot) error { return ctx.Err() }
