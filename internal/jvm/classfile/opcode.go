package classfile

import "strings"

// mnemonics returns the names of opcodes 0 to 201 (JVMS 6.5 and 7).
func mnemonics() []string {
	return strings.Fields(`
nop aconst_null iconst_m1 iconst_0 iconst_1 iconst_2 iconst_3 iconst_4 iconst_5 lconst_0 lconst_1
fconst_0 fconst_1 fconst_2 dconst_0 dconst_1 bipush sipush ldc ldc_w ldc2_w
iload lload fload dload aload iload_0 iload_1 iload_2 iload_3 lload_0 lload_1 lload_2 lload_3
fload_0 fload_1 fload_2 fload_3 dload_0 dload_1 dload_2 dload_3 aload_0 aload_1 aload_2 aload_3
iaload laload faload daload aaload baload caload saload
istore lstore fstore dstore astore istore_0 istore_1 istore_2 istore_3 lstore_0 lstore_1 lstore_2 lstore_3
fstore_0 fstore_1 fstore_2 fstore_3 dstore_0 dstore_1 dstore_2 dstore_3 astore_0 astore_1 astore_2 astore_3
iastore lastore fastore dastore aastore bastore castore sastore
pop pop2 dup dup_x1 dup_x2 dup2 dup2_x1 dup2_x2 swap
iadd ladd fadd dadd isub lsub fsub dsub imul lmul fmul dmul idiv ldiv fdiv ddiv irem lrem frem drem
ineg lneg fneg dneg ishl lshl ishr lshr iushr lushr iand land ior lor ixor lxor iinc
i2l i2f i2d l2i l2f l2d f2i f2l f2d d2i d2l d2f i2b i2c i2s lcmp fcmpl fcmpg dcmpl dcmpg
ifeq ifne iflt ifge ifgt ifle if_icmpeq if_icmpne if_icmplt if_icmpge if_icmpgt if_icmple if_acmpeq if_acmpne
goto jsr ret tableswitch lookupswitch ireturn lreturn freturn dreturn areturn return
getstatic putstatic getfield putfield invokevirtual invokespecial invokestatic invokeinterface invokedynamic
new newarray anewarray arraylength athrow checkcast instanceof monitorenter monitorexit
wide multianewarray ifnull ifnonnull goto_w jsr_w`)
}

// Opcodes that need special handling.
const (
	opBipush          = 16
	opSipush          = 17
	opLdc             = 18
	opLdcW            = 19
	opLdc2W           = 20
	opIload           = 21
	opLload           = 22
	opDload           = 24
	opAload           = 25
	opAload0          = 42
	opAload3          = 45
	opIstore          = 54
	opAstore          = 58
	opPop             = 87
	opDup             = 89
	opIinc            = 132
	opIfeq            = 153
	opJsr             = 168
	opRet             = 169
	opTableswitch     = 170
	opLookupswitch    = 171
	opIreturn         = 172
	opAreturn         = 176
	opReturn          = 177
	opGetstatic       = 178
	opGetfield        = 180
	opPutfield        = 181
	opInvokevirtual   = 182
	opInvokestatic    = 184
	opInvokeinterface = 185
	opInvokedynamic   = 186
	opNew             = 187
	opNewarray        = 188
	opAnewarray       = 189
	opCheckcast       = 192
	opInstanceof      = 193
	opWide            = 196
	opMultianewarray  = 197
	opIfnull          = 198
	opIfnonnull       = 199
	opGotoW           = 200
	opJsrW            = 201
)

// isLoadOrStore reports whether op is the long form of an instruction that reads or writes a local variable.
func isLoadOrStore(op byte) bool {
	return op >= opIload && op <= opAload || op >= opIstore && op <= opAstore
}

func isLdc(op byte) bool { return op == opLdc || op == opLdcW }

func isInvoke(op byte) bool { return op >= opInvokevirtual && op <= opInvokedynamic }
