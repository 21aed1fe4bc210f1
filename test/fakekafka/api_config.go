package fakekafka

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type configLayer struct {
	source kmsg.ConfigSource
	values map[string]string
}

// configLayers returns the sources of a resource's configuration in order of precedence, starting with the resource's
// own dynamic configuration. A request for a broker's configuration must be sent to that broker.
func (c *Cluster) configLayers(to route, kind kmsg.ConfigResourceType, name string) ([]configLayer, *kerr.Error) {
	defaults := configLayer{kmsg.ConfigSourceDynamicDefaultBrokerConfig, c.defaults}
	if kind == kmsg.ConfigResourceTypeTopic {
		t := c.topic(name)
		if t == nil {
			return nil, kerr.UnknownTopicOrPartition
		}
		return []configLayer{
			{kmsg.ConfigSourceDynamicTopicConfig, t.configs},
			defaults,
			{kmsg.ConfigSourceStaticBrokerConfig, c.retentionOn(to.broker)},
			{kmsg.ConfigSourceDefaultConfig, topicDefaults},
		}, nil
	}
	if name == "" {
		return []configLayer{defaults}, nil
	}
	id, _ := strconv.Atoi(name)
	if !to.sharded && int32(id) != to.broker {
		return nil, kerr.InvalidRequest
	}
	if c.dial(int32(id)) != nil {
		return nil, kerr.BrokerNotAvailable
	}
	defaults.values = c.viewOf(int32(id)).defaults
	return []configLayer{
		{kmsg.ConfigSourceDynamicBrokerConfig, c.broker(int32(id)).configs},
		defaults,
		{kmsg.ConfigSourceStaticBrokerConfig, brokerDefaults},
	}, nil
}

func (c *Cluster) describeConfigs(to route, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	for _, r := range req.Resources {
		layers, err := c.configLayers(to, r.ResourceType, r.ResourceName)
		isOfBroker := r.ResourceType == kmsg.ConfigResourceTypeBroker
		if isOfBroker && c.denies(kmsg.ACLResourceTypeCluster, "", kmsg.ACLOperationDescribeConfigs) {
			layers, err = nil, kerr.ClusterAuthorizationFailed
		}
		out := kmsg.DescribeConfigsResponseResource{
			ResourceType: r.ResourceType,
			ResourceName: r.ResourceName,
			ErrorCode:    code(err),
		}
		keys := r.ConfigNames
		if len(keys) == 0 {
			for _, layer := range layers {
				keys = slices.AppendSeq(keys, maps.Keys(layer.values))
			}
			slices.Sort(keys)
			keys = slices.Compact(keys)
		}
		out.Configs = slices.Grow(out.Configs, len(keys))
		for _, key := range keys {
			if _, ok := topicDefaults[key]; !ok && r.ResourceType == kmsg.ConfigResourceTypeTopic {
				continue
			}
			var synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
			for _, layer := range layers {
				if value, ok := layer.values[key]; ok {
					synonyms = append(synonyms,
						kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: key, Value: new(value), Source: layer.source})
				}
			}
			if len(synonyms) == 0 {
				continue
			}
			entry := kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: synonyms[0].Value, Source: synonyms[0].Source}
			if req.IncludeSynonyms {
				entry.ConfigSynonyms = synonyms
			}
			out.Configs = append(out.Configs, entry)
		}
		for i, entry := range out.Configs {
			if !strings.HasPrefix(entry.Name, "observer.") {
				continue
			}
			needsFullPatch := slices.Contains(c.spec.Minimal, to.broker) && !isMinimalKey(entry.Name)
			if !isDefinedKey(entry.Name) || needsFullPatch || slices.Contains(c.spec.Stock, to.broker) {
				out.Configs[i].Value = nil
			}
		}
		if err == nil && r.ResourceType == kmsg.ConfigResourceTypeBroker && r.ResourceName != "" {
			out.Configs = append(out.Configs, c.describeState(r)...)
		}
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// describeState returns the read-only observer.state.* entries in which a patched broker reports its state. It models
// ObserverState.describe.
func (c *Cluster) describeState(r kmsg.DescribeConfigsRequestResource) []kmsg.DescribeConfigsResponseResourceConfig {
	id, _ := strconv.Atoi(r.ResourceName)
	b := c.broker(int32(id))
	selected := slices.Contains(r.ConfigNames, "observer.state")
	wantsAll := selected || len(r.ConfigNames) == 0
	if slices.Contains(c.spec.Stock, b.id) || !wantsAll && !slices.Contains(r.ConfigNames, "observer.state.node") {
		return nil
	}
	var entries []kmsg.DescribeConfigsResponseResourceConfig
	add := func(name, value string) {
		entries = append(entries, kmsg.DescribeConfigsResponseResourceConfig{
			Name:     "observer.state." + name,
			Value:    &value,
			ReadOnly: true,
			Source:   kmsg.ConfigSourceDefaultConfig,
		})
	}
	isMinimal := slices.Contains(c.spec.Minimal, b.id)
	switch {
	case selected && slices.Contains(c.spec.WithoutHold, b.id):
	case selected && isMinimal:
		add("generation", "5")
	case selected:
		add("generation", "5")
		add("time.ms", fmt.Sprint(c.brokerTime().Add(c.spec.ReportedClockAhead[b.id]).UnixMilli()))
	}
	profile := "full"
	if isMinimal {
		profile = "minimal"
		add("node.guarded", strconv.FormatBool(c.isGuarded(b.id)))
	}
	add("node.profile", profile)
	if file := c.observerFileOf(b); file != nil {
		add("node.file", strings.ReplaceAll(fmt.Sprint(file), " ", ", "))
	}
	add("node.problem", b.fileProblem)
	if !isMinimal && !wantsAll {
		return entries
	}

	for _, f := range b.savedFiles() {
		if !slices.Contains(b.failedDirs, f.dir) {
			add("saved."+f.name, strconv.Itoa(len(f.content())))
		}
	}
	view := c.viewOf(b.id)
	if !isMinimal {
		view.describeMetadata(add)
	}
	for p := range view.partitions() {
		diverged := fmt.Sprintf("diverged.%s-%d", p.topic.name, p.index)
		if l := p.logs[b.id]; view.reportsStop(p, b.id) {
			add(diverged, fmt.Sprintf("%d:%d:%s", l.stoppedIn, l.divergedFrom, l.saveState))
		} else if l != nil && l.refusal != nil && view.online(p, b.id) {
			add(diverged, fmt.Sprintf("%d:%d:unsaved", p.LeaderEpoch, l.refusal.fork))
		}
		l := p.logs[b.id]
		if l != nil && view.online(p, b.id) && (l.refusal != nil || isMinimal && l.highWatermark < l.committed) {
			add(fmt.Sprintf("committed.%s-%d", p.topic.name, p.index), fmt.Sprint(l.committed))
		}
		if l != nil && l.lostStart != nil && p.Leader == b.id {
			add(fmt.Sprintf("lost-start.%s-%d", p.topic.name, p.index), fmt.Sprint(*l.lostStart))
		}
		if l != nil && isMinimal && l.end < l.gapsEnd {
			add(fmt.Sprintf("unfinished.%s-%d", p.topic.name, p.index), fmt.Sprint(l.gapsEnd))
		}
		for _, kind := range []string{"old-copy", "old-keys"} {
			if name := fmt.Sprintf("%s.%s-%d", kind, p.topic.name, p.index); b.oldCopies[name] != "" {
				add(name, b.oldCopies[name])
			}
		}
		if isMinimal {
			continue
		}
		if p.Leader == b.id && view.rejectionReason(p) != "" {
			add(fmt.Sprintf("refused.%s-%d", p.topic.name, p.index), view.rejectionReason(p))
		}
		if p.Leader == b.id && slices.Contains(r.ConfigNames, "observer.state.clean-since") {
			if since := p.logs[b.id].cleanSince; since < p.LeaderEpoch {
				add(fmt.Sprintf("clean-since.%s-%d", p.topic.name, p.index), fmt.Sprint(since))
			}
		}
		if fencing := view.describeFencing(p, b.id); fencing != "" {
			add(fmt.Sprintf("fencing.%s-%d", p.topic.name, p.index), fencing)
		}
	}
	return entries
}

func (c *Cluster) alterConfigs(to route, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
	for _, r := range req.Resources {
		layers, err := c.configLayers(to, r.ResourceType, r.ResourceName)
		if err == nil && len(c.spec.Minimal) > 0 && slices.ContainsFunc(r.Configs, needsFullProfile) {
			err = kerr.InvalidConfig
		}
		if err == nil && r.ResourceType == kmsg.ConfigResourceTypeTopic && slices.Contains(c.frozenTopics, r.ResourceName) {
			err = kerr.PolicyViolation
		}
		if err == nil { // try a copy first, so that a rejected change has no effect
			err = alterResource(maps.Clone(layers[0].values), r)
		}
		if err == nil && !req.ValidateOnly {
			err = alterResource(layers[0].values, r)
		}
		resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource{
			ResourceType: r.ResourceType,
			ResourceName: r.ResourceName,
			ErrorCode:    code(err),
		})
	}
	c.applyConfigs()
	return resp
}

// alterResource applies the operations in r to values. On error, values may be partly changed. It models
// ConfigurationControlManager.incrementalAlterConfigResource.
func alterResource(values map[string]string, r kmsg.IncrementalAlterConfigsRequestResource) *kerr.Error {
	seen := map[string]bool{}
	for _, op := range r.Configs {
		lacksValue := op.Value == nil && op.Op != kmsg.IncrementalAlterConfigOpDelete
		if seen[op.Name] || lacksValue {
			return kerr.InvalidRequest
		}
		seen[op.Name] = true
		switch op.Op {
		case kmsg.IncrementalAlterConfigOpDelete:
			delete(values, op.Name)
			continue
		case kmsg.IncrementalAlterConfigOpSet:
			values[op.Name] = *op.Value
		default:
			if !slices.Contains([]string{leaderReplicas, followerReplicas, cleanupKey}, op.Name) {
				return kerr.InvalidConfig
			}
			items := splitList(values[op.Name])
			for _, item := range splitList(*op.Value) {
				if i := slices.Index(items, item); i < 0 && op.Op == kmsg.IncrementalAlterConfigOpAppend {
					items = append(items, item)
				} else if i >= 0 && op.Op == kmsg.IncrementalAlterConfigOpSubtract {
					items = slices.Delete(items, i, i+1)
				}
			}
			values[op.Name] = strings.Join(items, ",")
		}
		if !validConfig(r, op.Name, values[op.Name]) {
			return kerr.InvalidConfig
		}
	}
	return nil
}

// These patterns match the settings that the patch's ObserverConfig and Kafka's ThrottledReplicaListValidator accept.
var (
	observerSetting = regexp.MustCompile(`^observer\.(topic\.[\w.-]+\.)?(broker\.ids= *(\d+ *(, *\d+ *)*)?|` +
		`racks=[^\[\]]*|count=\d{1,4}|promotion=(none|under-min-isr|under-replicated|always)|` +
		`(max\.lag|lease)\.ms=(-1|[1-9]\d{3,8}))$`)
	throttledReplicas = regexp.MustCompile(`^(\*|( *(\d+:\d+)? *(,|$))*)$`)
)

var settingNames = []string{"broker.ids", "racks", "count", "promotion", "max.lag.ms", "lease.ms"}

// isDefinedKey reports whether the patch defines an observer.* key. Brokers hide the values of undefined keys. It
// models ObserverConfig.isObserverKey.
func isDefinedKey(key string) bool {
	name := strings.TrimPrefix(key, "observer.")
	switch scope, rest, _ := strings.Cut(name, "."); scope {
	case "note", "release":
		return rest != ""
	case "topic":
		return slices.ContainsFunc(settingNames, func(setting string) bool { return strings.HasSuffix(rest, "."+setting) })
	}
	return name == "saved.max.bytes" || slices.Contains(settingNames, name)
}

// isMinimalKey reports whether the minimal profile defines an observer.* key.
func isMinimalKey(key string) bool {
	return key == "observer.broker.ids" || key == "observer.promotion" || strings.HasPrefix(key, "observer.note.")
}

func needsFullProfile(op kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	return op.Op != kmsg.IncrementalAlterConfigOpDelete && strings.HasPrefix(op.Name, "observer.") &&
		!isMinimalKey(op.Name)
}

// maxConfigValue is the length of the longest string in a metadata record.
const maxConfigValue = 1<<15 - 1

func validConfig(r kmsg.IncrementalAlterConfigsRequestResource, key, value string) bool {
	_, known := topicDefaults[key]
	switch {
	case len(value) > maxConfigValue:
		return false
	case key == leaderReplicas || key == followerReplicas:
		return throttledReplicas.MatchString(value)
	case r.ResourceType == kmsg.ConfigResourceTypeTopic:
		return known
	case strings.HasPrefix(key, "observer.note.") || guardSetting.MatchString(key+"="+value):
		return r.ResourceName == ""
	case strings.HasPrefix(key, "observer."):
		return r.ResourceName == "" && observerSetting.MatchString(key+"="+value)
	}
	return true
}
