package gradle

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"observer-patch/internal/javaconf"
)

// proxyProperties translates http_proxy and related environment variables, which Java ignores, into lines for
// gradle.properties. Both the wrapper and Gradle read that file. JVM options would work too, but would expose passwords
// in the log and the process list. A variable that is not a valid URL is an error.
func proxyProperties(getenv func(string) string) (string, error) {
	variable := func(name string) string { return cmp.Or(getenv(name), getenv(strings.ToUpper(name))) }
	properties := map[string]string{}
	for _, scheme := range []string{"http", "https"} {
		name := scheme + "_proxy"
		if variable(name) == "" {
			name = "all_proxy"
		}

		address := variable(name)
		if address == "" {
			continue
		}
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}

		proxy, err := url.Parse(address)
		if err != nil || proxy.Hostname() == "" {
			// The value may have a password, so it is not shown.
			return "", fmt.Errorf("%s is not a URL such as http://proxy.example:3128; correct or unset it", name)
		}
		addProxy(properties, scheme, proxy)
	}

	if len(properties) == 0 {
		return "", nil
	}

	direct := nonProxyHosts(variable("no_proxy"))
	properties["http.nonProxyHosts"] = direct
	properties["https.nonProxyHosts"] = direct
	properties["socksNonProxyHosts"] = direct
	systemProperties := map[string]string{}
	for key, value := range properties {
		systemProperties["systemProp."+key] = value
	}
	return javaconf.FormatProperties(systemProperties), nil
}

func addProxy(properties map[string]string, scheme string, proxy *url.URL) {
	port := cmp.Or(proxy.Port(), "1080") // curl's default
	password, _ := proxy.User.Password()
	if strings.HasPrefix(proxy.Scheme, "socks") {
		properties["socksProxyHost"] = proxy.Hostname()
		properties["socksProxyPort"] = port
		if proxy.User != nil {
			properties["java.net.socks.username"] = proxy.User.Username()
			properties["java.net.socks.password"] = password
		}
		return
	}

	properties[scheme+".proxyHost"] = proxy.Hostname()
	properties[scheme+".proxyPort"] = port
	if proxy.User == nil {
		return
	}

	properties[scheme+".proxyUser"] = proxy.User.Username()
	properties[scheme+".proxyPassword"] = password
	properties["jdk.http.auth.tunneling.disabledSchemes"] = "" // by default, Java disables Basic auth for HTTPS tunnels

	// Older wrappers read only the http.* credentials, even for HTTPS.
	if properties["http.proxyHost"] == "" {
		properties["http.proxyUser"] = proxy.User.Username()
		properties["http.proxyPassword"] = password
	}
}

// nonProxyHosts translates no_proxy into Java's format. Java does not support CIDR notation, so IPv4 networks are
// converted to wildcards and IPv6 networks are dropped.
func nonProxyHosts(noProxy string) string {
	patterns := []string{"localhost", "127.*", "[::1]"} // Java's default
	for _, host := range strings.Fields(strings.ReplaceAll(noProxy, ",", " ")) {
		if network, err := netip.ParsePrefix(host); err == nil {
			patterns = append(patterns, wildcards(network)...)
			continue
		}
		if withoutPort, _, err := net.SplitHostPort(host); err == nil {
			host = withoutPort
		}
		if host == "*" {
			return host
		}

		domain := strings.TrimLeft(host, "*.")
		patterns = append(patterns, domain, "*."+domain)
	}
	return strings.Join(patterns, "|")
}

// wildcards returns patterns such as "10.*" that together match the addresses of a network.
func wildcards(network netip.Prefix) []string {
	if !network.Addr().Is4() || network.Bits() == 0 {
		return nil
	}

	octets := strings.Split(network.Masked().Addr().String(), ".")
	last := (network.Bits() - 1) / 8
	first := int(network.Masked().Addr().As4()[last])
	var patterns []string
	for offset := range 1 << (8*(last+1) - network.Bits()) {
		octets[last] = strconv.Itoa(first + offset)
		pattern := strings.Join(octets[:last+1], ".")
		if last < 3 {
			pattern += ".*"
		}
		patterns = append(patterns, pattern)
	}
	return patterns
}

// ownProxy matches a proxy in gradle.properties or in JVM options.
var ownProxy = regexp.MustCompile(`(?m)(^\s*systemProp\.|-D)(https?\.proxyHost|socksProxyHost)\b`)

// configureProxy makes Gradle follow the proxy variables, unless the user has configured a proxy for Java.
func (w *workspace) configureProxy() error {
	file := w.path(userHomeDir, "gradle.properties")
	settings, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if ownProxy.Match(settings) || slices.ContainsFunc(w.environment(), ownProxy.MatchString) {
		return nil
	}

	properties, err := proxyProperties(os.Getenv)
	if err != nil || properties == "" {
		return err
	}
	return os.WriteFile(file, append([]byte(properties), settings...), 0o600)
}
