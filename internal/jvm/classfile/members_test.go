package classfile

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The JVM ignores an InnerClasses attribute on a field. Moving the attribute from the class to a field therefore
// changes the class, and Compare must report a difference.
func TestInnerClassesOnFieldIsIgnored(t *testing.T) {
	class := func(ofField bool) []byte {
		b := []byte{0xca, 0xfe, 0xba, 0xbe, 0, 0, 0, 52}
		u2 := func(numbers ...uint16) {
			for _, n := range numbers {
				b = binary.BigEndian.AppendUint16(b, n)
			}
		}
		u2(11)
		// Constant pool entries 1 to 7 are strings.
		for _, text := range []string{"T", "java/lang/Object", "f", "I", "InnerClasses", "T$In", "In"} {
			b = append(b, tagUtf8)
			u2(uint16(len(text)))
			b = append(b, text...)
		}
		// Entries 8 to 10 are the classes T, Object and T$In.
		for _, name := range []uint16{1, 2, 6} {
			b = append(b, tagClass)
			u2(name)
		}
		// An attribute table with one InnerClasses attribute, which declares T$In.
		inner := []uint16{1, 5, 0, 10, 1, 10, 8, 7, 1}
		// The class header, followed by the flags, name and type of the only field.
		u2(0x21, 8, 9, 0, 1, 0, 3, 4)
		if ofField {
			u2(inner...)
			u2(0, 0)
		} else {
			u2(0, 0)
			u2(inner...)
		}
		return b
	}
	r, err := Compare(class(false), class(true))
	require.NoError(t, err)
	assert.Equal(t, Different, r.Level)
}
