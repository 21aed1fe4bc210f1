package compile

import (
	"context"

	"observer-patch/internal/upstream/cache"
)

// compileCached is like Compile, but reuses the output of an earlier call with the same inputs.
func (s *Server) compileCached(ctx context.Context, u Unit) (out Output, err error) {
	const version = 1 // increment when Compile's output changes for the same unit
	record := cache.Record{"unit", version, u, s.jdk.Version, s.jdk.Vendor, JVMFlags(), serverSource, stableHashesSource}
	if record.Load(&out) {
		return out, nil
	}
	if out, err = s.Compile(ctx, u); err == nil {
		record.Save(out)
	}
	return out, err
}
