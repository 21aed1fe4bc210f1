import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;

/**
 * Runs javac and scalac on request, each in its own thread of one JVM.
 *
 * <p>Each line of standard input is a request with NUL-separated fields: a request ID, "javac" or "scalac", and the
 * compiler's arguments. Each response is a line with the request ID, a success flag, and the compiler's output in
 * Base64.
 */
class Compilers {
    private static final ThreadLocal<OutputStream> PRINTED = new InheritableThreadLocal<>();

    public static void main(String[] none) throws Exception {
        PrintStream answers = System.out;
        PRINTED.set(System.err);
        PrintStream printer = new PrintStream(new OutputStream() {
            @Override
            public void write(int b) throws java.io.IOException {
                PRINTED.get().write(b);
            }

            @Override
            public void write(byte[] b, int from, int length) throws java.io.IOException {
                PRINTED.get().write(b, from, length);
            }
        }, true, StandardCharsets.UTF_8);
        System.setOut(printer);
        System.setErr(printer);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] parts = line.split("\0", -1);
            Thread thread = new Thread(() -> {
                ByteArrayOutputStream printed = new ByteArrayOutputStream();
                PRINTED.set(printed);
                boolean succeeded = false;
                try {
                    succeeded = run(parts[1], Arrays.copyOfRange(parts, 2, parts.length));
                } catch (Throwable e) {
                    e.printStackTrace();
                }
                answers.println(parts[0] + " " + succeeded + " " + Base64.getEncoder().encodeToString(printed.toByteArray()));
            });
            thread.setDaemon(true); // so that the JVM exits when standard input is closed
            thread.start();
        }
    }

    private static boolean run(String compiler, String[] args) throws Exception {
        Files.createDirectories(Path.of(args[Arrays.asList(args).indexOf("-d") + 1]));
        if (compiler.equals("javac")) {
            return com.sun.tools.javac.Main.compile(args) == 0;
        }
        // Use reflection, because Scala is not on the class path when only Java files are compiled.
        Class.forName("StableHashes");
        Class<?> type = Class.forName("scala.tools.nsc.MainClass");
        Object scalac = type.getConstructor().newInstance();
        type.getMethod("process", String[].class).invoke(scalac, (Object) args);
        var reporter = type.getMethod("reporter");
        return !(boolean) reporter.getReturnType().getMethod("hasErrors").invoke(reporter.invoke(scalac));
    }
}
