import java.io.FileInputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.Scanner;
import java.util.TreeMap;
import java.util.jar.JarFile;
import java.util.zip.CRC32;
import java.util.zip.ZipEntry;
import java.util.zip.ZipInputStream;

/**
 * Prints, for every archive named on the standard input, what a class loader finds in it (JarFile) and what a
 * reader finds that never looks at the central directory (ZipInputStream): one line each.
 */
public class Entries {
    public static void main(String[] args) {
        PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
        Scanner in = new Scanner(System.in, StandardCharsets.UTF_8);
        while (in.hasNextLine()) {
            String path = in.nextLine();
            out.println(opened(path));
            out.println(streamed(path));
        }
        out.flush();
    }

    private static String opened(String path) {
        TreeMap<String, String> found = new TreeMap<>();
        try (JarFile jar = new JarFile(path)) {
            for (ZipEntry entry : Collections.list(jar.entries())) {
                byte[] content = jar.getInputStream(jar.getEntry(entry.getName())).readAllBytes();
                if (found.put(entry.getName(), describe(content)) != null)
                    return "twice";
            }
            return show(found);
        } catch (IOException | RuntimeException e) {
            return "error " + e.getClass().getSimpleName();
        }
    }

    private static String streamed(String path) {
        TreeMap<String, String> found = new TreeMap<>();
        try (ZipInputStream jar = new ZipInputStream(new FileInputStream(path))) {
            for (ZipEntry entry = jar.getNextEntry(); entry != null; entry = jar.getNextEntry())
                if (found.put(entry.getName(), describe(jar.readAllBytes())) != null)
                    return "twice";
            return show(found);
        } catch (IOException | RuntimeException e) {
            return "error " + e.getClass().getSimpleName();
        }
    }

    private static String describe(byte[] content) {
        CRC32 sum = new CRC32();
        sum.update(content);
        return content.length + ":" + Long.toHexString(sum.getValue());
    }

    private static String show(TreeMap<String, String> found) {
        return found.toString().replaceAll("\\p{Cntrl}", "?");
    }
}
