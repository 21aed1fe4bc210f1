import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.*;
import java.nio.file.*;
import java.security.*;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.util.*;
import javax.security.auth.login.Configuration;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.utils.Utils;

/** Answers requests of oracle_test.go. A request or a response is one line of comma-separated Base64 fields. */
public class Oracle {
    public static void main(String[] args) throws Exception {
        PrintStream out = System.out;
        System.setOut(System.err);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            List<String> request = Arrays.stream(line.split(",", -1))
                .map(field -> new String(Base64.getDecoder().decode(field), UTF_8)).toList();
            List<String> response = new ArrayList<>(List.of("")); // an error, then keys and values
            try {
                answer(request).forEach((key, value) -> response.addAll(List.of((String) key, (String) value)));
            } catch (Exception e) {
                for (Throwable t = e; t != null; t = t.getCause()) response.set(0, response.get(0) + t + "; ");
            }
            response.replaceAll(field -> Base64.getEncoder().encodeToString(field.getBytes(UTF_8)));
            out.println(String.join(",", response));
        }
    }

    static Map<?, ?> answer(List<String> request) throws Exception {
        Properties result = new Properties();
        String subject = request.get(1);
        switch (request.get(0)) {
            case "properties" -> {
                result.load(new StringReader(subject));
                result.remove("");
            }
            case "jaas" -> {
                var module = JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(subject)))
                    .configurationEntries().get(0);
                module.getOptions().forEach((key, value) -> { if (key != null) result.put(key, value); });
                result.put("(class)", module.getLoginModuleName());
            }
            case "connect" -> connect(subject, request.subList(2, request.size()));
            case "store" -> store(subject, request.get(2), request.get(3), request.subList(4, request.size()));
            default -> throw new AssertionError(request);
        }
        return result;
    }

    static void connect(String file, List<String> options) throws Exception {
        Properties saved = (Properties) System.getProperties().clone();
        for (String option : options) System.getProperties().load(new StringReader(option.substring("-D".length())));
        Configuration.setConfiguration(null);
        Admin admin = null;
        try {
            admin = Admin.create(Utils.loadProps(file));
            admin.describeCluster().clusterId().get();
        } finally {
            if (admin != null) admin.close(Duration.ZERO);
            System.setProperties(saved);
        }
    }

    /** An entry is NAME for a trusted certificate, or NAME:PASSWORD for a key. */
    static void store(String file, String type, String password, List<String> entries) throws Exception {
        KeyStore store = KeyStore.getInstance(type);
        store.load(null, null);
        for (String entry : entries) {
            String[] parts = entry.split(":");
            Certificate[] chain = CertificateFactory.getInstance("X.509")
                .generateCertificates(new ByteArrayInputStream(Files.readAllBytes(Path.of(parts[0] + ".crt"))))
                .toArray(new Certificate[0]);
            if (parts.length == 1) {
                store.setCertificateEntry(entry, chain[0]);
            } else {
                var key = new PKCS8EncodedKeySpec(Files.readAllBytes(Path.of(parts[0] + ".der")));
                store.setKeyEntry(
                    parts[0], KeyFactory.getInstance("RSA").generatePrivate(key), parts[1].toCharArray(), chain);
            }
        }
        try (OutputStream out = new FileOutputStream(file)) {
            store.store(out, password.toCharArray());
        }
    }
}
