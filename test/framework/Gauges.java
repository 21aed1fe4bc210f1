// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.util.Scanner;
import javax.management.ObjectName;
import javax.management.remote.JMXConnector;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/** For each input line "PORT MBEAN", prints one line: a gauge's value or a meter's count, or else the error. */
public class Gauges {
    public static void main(String[] args) {
        Scanner in = new Scanner(System.in);
        while (in.hasNext()) {
            String url = "service:jmx:rmi:///jndi/rmi://127.0.0.1:" + in.next() + "/jmxrmi";
            String name = in.next();
            String attribute = name.contains("PerSec") ? "Count" : "Value";
            try (JMXConnector connector = JMXConnectorFactory.connect(new JMXServiceURL(url))) {
                System.out.println(connector.getMBeanServerConnection().getAttribute(new ObjectName(name), attribute));
            } catch (Exception e) {
                System.out.println(e.toString().replace('\n', ' '));
            }
        }
    }
}
