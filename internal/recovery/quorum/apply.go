package quorum

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"observer-patch/internal/javaconf"
	"observer-patch/internal/safefs"
	"observer-patch/internal/safefs/outdir"
)

// Result is what a recovery has written.
type Result struct {
	Start Start `json:"start"`
	// Backup is a tar file with the controller's former metadata log and configuration.
	Backup string `json:"backup"`
	// ConfigError explains why [VotersKey] could not be changed in the properties file of a static quorum. If it is set,
	// the operator must edit the file manually.
	ConfigError string `json:"configError,omitempty"`
}

// Apply makes the controller the only voter. The caller must have established that the nodes of the lost site are shut
// down or isolated.
//
// The recovery takes effect when the new snapshot is renamed into place, because Kafka discards a log that ends before
// its newest snapshot. The configuration changes only after that, so that the controller cannot become the only voter
// with a stale log. After a failure or a crash at any point, the recovery can be repeated.
func (r *Recovery) Apply() (Result, error) {
	// A node may have started while the operator was reading the plan.
	if err := r.requireNewest(r.listener.heard()); err != nil {
		return Result{}, err
	}

	now := time.Now()
	start, err := r.start(now)
	if err != nil {
		return Result{}, err
	}

	result := Result{
		Start: start,
		// The backup is a tar file and not a directory, because a broker fails to start if its log directory contains a
		// subdirectory that is not a partition.
		Backup: filepath.Join(r.node.dir, "quorum-backup-"+now.UTC().Format("20060102T150405.000Z")+".tar"),
	}

	if err := r.replaceLog(result, now); err != nil {
		return Result{}, fmt.Errorf("%w; do not start the controller before this command has succeeded", err)
	}

	if !r.Plan.Dynamic {
		if err := setVoters(r.node.configPath, FormatVoters(r.Plan.Voter)); err != nil {
			result.ConfigError = err.Error()
		}
	}
	return result, nil
}

func (r *Recovery) replaceLog(result Result, now time.Time) (err error) {
	n := r.node
	for _, dir := range r.Plan.Format {
		if err := makeDir(dir); err != nil {
			return err
		}
	}
	if r.lock == nil { // the directory did not exist
		if r.lock, err = lockDir(n.dir); err != nil {
			return err
		}
	}

	if err := writeFile(result.Backup, 0o600, r.writeBackup); err != nil {
		return err
	}

	for _, dir := range r.Plan.Format {
		id := identity{clusterID: r.Plan.ClusterID, nodeID: n.id, directoryID: newDirectoryID()}
		if err := writeFile(filepath.Join(dir, identityName), 0o644, fromBytes(id.encode())); err != nil {
			return err
		}
	}
	own, err := readIdentity(n.dir)
	if err != nil {
		return err
	}

	logDir := filepath.Join(n.dir, LogName)
	if err := makeDir(logDir); err != nil {
		return err
	}

	name := result.Start.position().fileName()
	origin, err := json.Marshal(origin{End: r.Plan.Source.End, Written: r.Plan.Written, Voters: r.Plan.FormerVoters})
	if err != nil {
		return err
	}
	if err := writeFile(filepath.Join(logDir, name+originSuffix), 0o644, fromBytes(origin)); err != nil {
		return err
	}

	s := snapshot{
		metadata:  r.newest.log.metadata,
		start:     result.Start,
		voter:     r.Plan.Voter,
		directory: own.directoryID,
		time:      now,

		formerVoters: len(r.Plan.FormerVoters),
	}
	if err := writeFile(filepath.Join(logDir, name+snapshotSuffix), 0o644, s.write); err != nil {
		return err
	}
	return removeOthers(logDir, name)
}

// newDirectoryID returns a random ID. As in Kafka, its base64 form never starts with a dash.
func newDirectoryID() [16]byte {
	id := uuid.New()
	id[0] &= 0x7f
	return id
}

// removeOthers deletes the old log: every file in logDir whose name does not start with keptPrefix. The quorum-state
// file must go too, because it lists the old voters, and Kafka 3.6 and 3.7 require that these match the configuration.
func removeOthers(logDir, keptPrefix string) error {
	entries, err := os.ReadDir(logDir)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if entry.IsDir() || strings.HasPrefix(entry.Name(), keptPrefix) {
			continue
		}
		beforeChange()
		if err := os.Remove(filepath.Join(logDir, entry.Name())); err != nil {
			return err
		}
	}
	return outdir.Sync(logDir)
}

// writeBackup archives the files that a recovery changes. The log's files get paths relative to metadata.log.dir.
func (r *Recovery) writeBackup(w io.Writer) error {
	archive := tar.NewWriter(w)
	if err := addFile(archive, r.node.configPath, filepath.Base(r.node.configPath)); err != nil {
		return err
	}

	entries, err := os.ReadDir(filepath.Join(r.node.dir, LogName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	var names []string
	if r.own != nil {
		names = append(names, identityName)
	}

	for _, entry := range entries {
		if !entry.IsDir() {
			names = append(names, LogName+"/"+entry.Name())
		}
	}

	for _, name := range names {
		if err := addFile(archive, filepath.Join(r.node.dir, name), name); err != nil {
			return err
		}
	}
	return archive.Close()
}

func addFile(archive *tar.Writer, path, name string) error {
	f, err := safefs.OpenFollowing(path)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	header, err := tar.FileInfoHeader(info, "")
	if err != nil {
		return err
	}

	header.Name = name
	if err := archive.WriteHeader(header); err != nil {
		return err
	}

	_, err = io.Copy(archive, f)
	return err
}

// setVoters appends [VotersKey] to a properties file. The last entry wins, so the rest stays as it is, and deleting the
// new lines restores the old value.
func setVoters(path, voters string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}

	content, err := safefs.ReadFollowing(path, smallFile)
	if err != nil {
		return err
	}

	want, err := javaconf.ReadProperties(content)
	if err != nil || want[VotersKey] == voters {
		return err
	}

	want[VotersKey] = voters
	// Start with an empty line, in case the file ends with a backslash that would continue its last value.
	content = fmt.Appendf(content, "\n\n# From 'observerctl quorum recover'. It overrides the voters above.\n%s=%s\n",
		VotersKey, voters)
	got, err := javaconf.ReadProperties(content)
	if err != nil {
		return err
	}
	if !maps.Equal(got, want) {
		return errors.New("appending the setting would not have the intended effect")
	}

	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return replaceFile(path, info.Mode().Perm(), info, fromBytes(content))
}
