// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's TopicsDelta.java; see anchors/TopicsDelta.yaml.

// region elr-deleted-topic: skip a topic that this delta has created and deleted; upstream fails to start without this
if (!changedTopics.containsKey(topicId) && image.getTopic(topicId) == null) return;
// endregion
