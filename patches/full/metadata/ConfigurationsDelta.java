// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ConfigurationsDelta.java; see anchors/ConfigurationsDelta.yaml.

// region lease-terms-config: track changes to observer.lease.ms, as a failover must know that brokers applied them
ObserverLeaseTerms.onConfig(record, configImage.data());
// endregion
