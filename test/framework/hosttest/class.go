package hosttest

import (
	"debug/elf"
	"encoding/binary"
	"strings"
)

// Class returns the class file of a public class without code. Each element of methods is either "NAME", which declares
// a method, or "CLASS.NAME", which adds a reference to a method of another class.
func Class(name string, methods ...string) string {
	var pool, declared []byte
	constants := 0
	u2 := func(b []byte, values ...int) []byte {
		for _, v := range values {
			b = binary.BigEndian.AppendUint16(b, uint16(v))
		}
		return b
	}
	// The tags are those of JVMS table 4.4-A.
	constant := func(tag byte, values ...int) int {
		pool = u2(append(pool, tag), values...)
		constants++
		return constants
	}
	utf8 := func(text string) int {
		index := constant(1, len(text))
		pool = append(pool, text...)
		return index
	}
	class := func(name string) int { return constant(7, utf8(name)) }
	const public = 0x0001
	const native = 0x0100
	header := u2(nil, public, class(name), class("java/lang/Object"), 0, 0)
	count := 0
	for _, method := range methods {
		if owner, called, isCall := strings.Cut(method, "."); isCall {
			constant(10, class(owner), constant(12, utf8(called), utf8("()V")))
			continue
		}
		declared = u2(declared, public|native, utf8(method), utf8("()V"), 0)
		count++
	}
	const java8 = 52
	file := append(u2(nil, 0xcafe, 0xbabe, 0, java8, constants+1), pool...)
	file = append(u2(append(file, header...), count), declared...)
	return string(u2(file, 0))
}

// SharedObject returns a 64-bit ELF library that has no dependencies and is aligned for pages of up to 64 KiB.
func SharedObject(machine elf.Machine) string {
	header := elf.Header64{
		Type:      uint16(elf.ET_DYN),
		Machine:   uint16(machine),
		Version:   1,
		Phoff:     64,
		Ehsize:    64,
		Phentsize: 56,
		Phnum:     1,
	}
	copy(header.Ident[:], "\x7fELF\x02\x01\x01")
	file, _ := binary.Append(nil, binary.LittleEndian, header) // both have a fixed size
	file, _ = binary.Append(file, binary.LittleEndian, elf.Prog64{Type: uint32(elf.PT_LOAD), Align: 0x10000})
	return string(file)
}

// LinkedSharedObject returns a [SharedObject] that needs a library, such as libc.so.6.
func LinkedSharedObject(machine elf.Machine, library string) string {
	order := binary.LittleEndian
	file := []byte(SharedObject(machine))
	var header elf.Header64
	_, _ = binary.Decode(file, order, &header) // all of these types have a fixed size
	names := "\x00" + library + "\x00"
	stringTable := elf.Section64{Type: uint32(elf.SHT_STRTAB), Off: uint64(len(file)), Size: uint64(len(names))}
	file = append(file, names...)
	dynamic := elf.Section64{Type: uint32(elf.SHT_DYNAMIC), Off: uint64(len(file)), Size: 16, Link: 1}
	file, _ = binary.Append(file, order, elf.Dyn64{Tag: int64(elf.DT_NEEDED), Val: 1})
	header.Shoff = uint64(len(file))
	header.Shentsize = 64
	header.Shnum = 3
	file, _ = binary.Append(file, order, []elf.Section64{{}, stringTable, dynamic})
	_, _ = binary.Encode(file, order, header)
	return string(file)
}

// Library returns a jar with a pom.properties for the coordinates GROUP:ARTIFACT:VERSION, and one class; see [Class].
func Library(coordinates, class string, methods ...string) Contents {
	parts := strings.Split(coordinates, ":")
	return Contents{
		class + ".class": Class(class, methods...),
		"META-INF/maven/" + parts[0] + "/" + parts[1] + "/pom.properties": "groupId=" + parts[0] +
			"\nartifactId=" + parts[1] + "\nversion=" + parts[2] + "\n",
	}
}
