package ctltest

import (
	"testing"
	"testing/synctest"

	"observer-patch/test/fakekafka"
)

// Lists maps the keys of observer settings, without the prefix "observer.", to their values.
type Lists map[string]string

// WithOrders simulates a cluster with the given lists, and a topic on brokers 1 to 4. Further brokers do not exist yet.
func WithOrders(t *testing.T, spec fakekafka.Spec, stored Lists, test func(c Console)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c := Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		for id := int32(5); int(id) <= len(spec.Racks); id++ {
			c.Stop(id)
			c.Unregister(id)
		}
		for key, value := range stored {
			c.SetDefault("observer."+key, value)
		}
		c.CreateTopic("orders", 2, []int32{1, 2, 3, 4})
		c.Write("orders", 3)
		test(c)
	})
}

// WithTwoRacks runs test with full replicas on brokers 1 and 2 in rack east, and observers 3 and 4 in rack west. The
// topics orders and payments have ten records each.
func WithTwoRacks(t *testing.T, test func(c Console)) {
	WithConsole(t, "east east west west", func(c Console) {
		c.SetDefault("observer.racks", "west")
		for _, topic := range []string{"orders", "payments"} {
			c.CreateTopic(topic, 1, []int32{1, 2, 3, 4})
			c.Write(topic, 10)
		}
		test(c)
	})
}
