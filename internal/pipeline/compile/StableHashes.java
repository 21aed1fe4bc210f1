/**
 * Makes scalac's optimizer deterministic. Its BoxUnbox pass numbers local variables while it iterates over hash sets of
 * instructions, whose identity hash codes vary between runs. Initializing this class gives instructions a hashCode
 * method that depends on the code only. Equality stays identity, so the output is one that scalac can produce anyway.
 * (-XX:hashCode=2 has the same effect, but quadruples the compile time.)
 *
 * <p>The file is appended to Compilers.java if scalac is on the class path, and therefore has no imports.
 */
class StableHashes implements scala.tools.asm.Opcodes {
    private static final String NODE = "scala/tools/asm/tree/AbstractInsnNode";
    private static final String FUNCTION = "java/util/function/ToIntFunction";

    static {
        try (var original = ClassLoader.getSystemResourceAsStream(NODE + ".class")) {
            var writer = new scala.tools.asm.ClassWriter(0);
            new scala.tools.asm.ClassReader(original).accept(writer, 0);
            writer.visitField(ACC_PUBLIC, "hash", "I", null, null);
            writer.visitField(ACC_PUBLIC | ACC_STATIC, "hasher", "L" + FUNCTION + ";", null, null);
            // public int hashCode() { return hasher.applyAsInt(this); }
            var method = writer.visitMethod(ACC_PUBLIC, "hashCode", "()I", null, null);
            method.visitFieldInsn(GETSTATIC, NODE, "hasher", "L" + FUNCTION + ";");
            method.visitVarInsn(ALOAD, 0);
            method.visitMethodInsn(INVOKEINTERFACE, FUNCTION, "applyAsInt", "(Ljava/lang/Object;)I", true);
            method.visitInsn(IRETURN);
            method.visitMaxs(2, 1);
            Class<?> node = java.lang.invoke.MethodHandles
                .privateLookupIn(scala.tools.asm.tree.InnerClassNode.class, java.lang.invoke.MethodHandles.lookup())
                .defineClass(writer.toByteArray());
            node.getField("hasher").set(null, new Hasher(node.getField("hash")));
        } catch (java.io.IOException | ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Hashes an instruction with its predecessors. The first result is cached, because the optimizer edits both. */
    private record Hasher(java.lang.reflect.Field cache)
        implements java.util.function.ToIntFunction<scala.tools.asm.tree.AbstractInsnNode> {
        private static final int WINDOW = 32;

        @Override
        public int applyAsInt(scala.tools.asm.tree.AbstractInsnNode instruction) {
            try {
                if (cache.getInt(instruction) == 0) {
                    cache.setInt(instruction, hash(instruction) | Integer.MIN_VALUE);
                }
                return cache.getInt(instruction);
            } catch (IllegalAccessException e) {
                throw new IllegalStateException(e);
            }
        }

        private static int hash(scala.tools.asm.tree.AbstractInsnNode node) {
            int hash = 0;
            for (int i = 0; i < WINDOW && node != null; i++, node = node.getPrevious()) {
                hash = 31 * hash + (node instanceof scala.tools.asm.tree.MethodInsnNode call
                    ? call.owner.hashCode() ^ call.name.hashCode() : node.getOpcode());
            }
            return hash;
        }
    }
}
