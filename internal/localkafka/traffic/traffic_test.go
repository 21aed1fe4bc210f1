package traffic

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka/recordbatch"
)

// checkLog must accept only a log with exactly the acknowledged records, which here are "0", "1" and "2".
func TestCheckLog(t *testing.T) {
	tests := []struct {
		name    string
		values  []string
		wantErr string
	}{
		{name: "complete", values: []string{"0", "1", "2"}},
		{name: "the last record is lost", values: []string{"0", "1"}, wantErr: "has 2 records"},
		{name: "a record in the middle is lost", values: []string{"0", "2", "3"}, wantErr: "record 1"},
		{name: "a duplicate", values: []string{"0", "1", "1"}, wantErr: "record 2"},
		{name: "out of order", values: []string{"0", "2", "1"}, wantErr: "record 1"},
		{name: "a record that was never acknowledged", values: []string{"0", "1", "2", "3"}, wantErr: "has 4 records"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var records []recordbatch.Record
			for _, value := range test.values {
				records = append(records, recordbatch.Record{Value: []byte(value)})
			}
			batch, err := recordbatch.Encode(kmsg.RecordBatch{}, records)
			require.NoError(t, err)
			dir := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "0.log"), batch.Raw, 0o644))

			err = checkLog(dir, 3)
			if test.wantErr == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, test.wantErr)
			}
		})
	}
}
