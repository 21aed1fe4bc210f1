package classfile

import (
	"maps"
	"slices"
)

// Fingerprint returns a hex SHA-256 of a class file that is stable across runs of the same compiler on the same
// sources. Use it instead of [Compare] when only a digest of the other class is available. It ignores what varies
// between such runs: the order of constants and members, debug attributes, ldc versus ldc_w, local variable numbers and
// stack map frames. Data that cannot be parsed is hashed unchanged.
//
// The class digests in versions.lock are computed from fingerprints, so changing this function invalidates them for
// every Kafka version.
func Fingerprint(data []byte) string {
	c, err := parse(data)
	if err != nil {
		return digest([]string{"opaque", string(data)})
	}

	parts := []string{digest(c.header())}
	names := mnemonics()
	for _, members := range []map[string]*member{byKey(c.fields), byKey(c.methods)} {
		var digests []string
		for _, key := range slices.Sorted(maps.Keys(members)) {
			digests = append(digests, key, digest(members[key].outline()), digest(members[key].body(names)))
		}
		parts = append(parts, digest(digests))
	}
	return digest(parts)
}

// body lists the instructions and metadata of a method, with local variables renumbered. It returns nil for a member
// without code.
func (m *member) body(mnemonics []string) []string {
	if m.code == nil {
		return nil
	}
	var lines []string
	for _, in := range m.code.renumbered(m.parameterSlots()).instructions {
		lines = append(lines, normalizeLdc(in.line(mnemonics, func(o *operand) string { return o.text })))
	}
	return append(lines, withoutLocals(m.code, m.code.metadata)...)
}
