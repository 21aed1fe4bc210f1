// Package classtest assembles Java class files (JVMS chapter 4). It lets tests run without a JDK, and use bytecode that
// the installed compiler would not generate.
package classtest

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
)

// Class describes a class named A.
type Class struct {
	Access int
	// Source is the SourceFile attribute, by default A.java.
	Source string
	// Fields are the names of int fields.
	Fields  []string
	Methods []Method
}

// Method describes a method with the descriptor (I)V.
type Method struct {
	Name   string
	Access int
	// Code lists instructions, separated by commas: "aload 0, ifnull +4, ldc text, invokestatic A.b:()V, checkcast A".
	// A number without a mnemonic is one raw byte.
	Code string
	// Line is the source line of all instructions.
	Line int
}

var opcodes = map[string]byte{
	"nop": 0, "bipush": 16, "ldc": 18, "ldc_w": 19, "iload": 21, "aload": 25, "istore": 54, "pop": 87, "dup": 89,
	"return": 177, "invokevirtual": 182, "invokestatic": 184, "checkcast": 192, "ifnull": 198,
	"aload_0": 42, "aload_1": 43, "putfield": 181,
}

// The tags of constants.
const (
	tagUtf8        = 1
	tagClass       = 7
	tagString      = 8
	tagField       = 9
	tagMethod      = 10
	tagNameAndType = 12
)

// Bytes returns the class file. It panics if an instruction is malformed.
func (c Class) Bytes() []byte {
	const java8 = 52
	var p pool

	body := u2(nil, c.Access, p.class("A"), p.class("java/lang/Object"), 0, len(c.Fields))
	for _, name := range c.Fields {
		body = u2(body, 0, p.utf8(name), p.utf8("I"), 0)
	}

	body = u2(body, len(c.Methods))
	for _, m := range c.Methods {
		body = u2(body, m.Access, p.utf8(m.Name), p.utf8("(I)V"))
		body = p.onlyAttribute(body, "Code", p.code(m))
	}
	body = p.onlyAttribute(body, "SourceFile", u2(nil, p.utf8(cmp.Or(c.Source, "A.java"))))

	return slices.Concat(u2(nil, 0xcafe, 0xbabe, 0, java8, p.count+1), p.encoded, body)
}

// pool is a constant pool. Its methods that add a constant return its index.
type pool struct {
	encoded []byte
	count   int
}

func (p *pool) add(tag byte, values ...int) int {
	p.encoded = u2(append(p.encoded, tag), values...)
	p.count++
	return p.count
}

func (p *pool) utf8(text string) int {
	index := p.add(tagUtf8, len(text))
	p.encoded = append(p.encoded, text...)
	return index
}

func (p *pool) class(name string) int { return p.add(tagClass, p.utf8(name)) }

func (p *pool) onlyAttribute(to []byte, name string, content []byte) []byte {
	return append(u2(to, 1, p.utf8(name), 0, len(content)), content...)
}

func (p *pool) code(m Method) []byte {
	const maxStack, maxLocals, handlers = 4, 4, 0
	var text []byte
	for instruction := range strings.SplitSeq(cmp.Or(m.Code, "return"), ", ") {
		text = append(text, p.instruction(instruction)...)
	}

	code := append(u2(nil, maxStack, maxLocals, 0, len(text)), text...)
	return p.onlyAttribute(u2(code, handlers), "LineNumberTable", u2(nil, 1, 0, m.Line))
}

func (p *pool) instruction(text string) []byte {
	mnemonic, operand, _ := strings.Cut(text, " ")
	opcode, known := opcodes[mnemonic]
	if !known {
		return []byte{byte(number(text))}
	}

	encoded := []byte{opcode}
	switch mnemonic {
	case "bipush", "iload", "aload", "istore":
		return append(encoded, byte(number(operand)))
	case "ifnull":
		return u2(encoded, number(operand))
	case "ldc":
		return append(encoded, byte(p.add(tagString, p.utf8(operand))))
	case "ldc_w":
		return u2(encoded, p.add(tagString, p.utf8(operand)))
	case "checkcast":
		return u2(encoded, p.class(operand))
	case "invokevirtual", "invokestatic", "putfield":
		tag := byte(tagMethod)
		if mnemonic == "putfield" {
			tag = tagField
		}
		owner, member, _ := strings.Cut(operand, ".")
		name, descriptor, _ := strings.Cut(member, ":")
		return u2(encoded, p.add(tag, p.class(owner), p.add(tagNameAndType, p.utf8(name), p.utf8(descriptor))))
	}
	return encoded
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return n
}

func u2(to []byte, values ...int) []byte {
	for _, value := range values {
		to = binary.BigEndian.AppendUint16(to, uint16(value))
	}
	return to
}
