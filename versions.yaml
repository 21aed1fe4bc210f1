# The Kafka versions that observer-patch supports, oldest first. The file is embedded in the binary. versions.lock
# contains the digests of the files that each version is built from.
#
# modes           the controller modes that can be patched; the first is the default
# scala           the Scala versions that upstream publishes jars for; the first is the default
# class-release   the Java version that the class files of the core and metadata modules target
# sources         where the source code is available: maven (sources jars) or git (upstream's tag)
# status          "supported" means that the tests patch and build this version
releases:
- version: 3.6.2
  tag: 3.6.2
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.7.0
  tag: 3.7.0
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.7.1
  tag: 3.7.1
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.7.2
  tag: 3.7.2
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.8.0
  tag: 3.8.0
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.8.1
  tag: 3.8.1
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.9.0
  tag: 3.9.0
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.9.1
  tag: 3.9.1
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 3.9.2
  tag: 3.9.2
  modes: [both, zk, kraft]
  scala: ["2.13", "2.12"]
  class-release: 8
  sources: [maven, git]
  status: supported
- version: 4.0.0
  tag: 4.0.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.0.1
  tag: 4.0.1
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.0.2
  tag: 4.0.2
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.1.0
  tag: 4.1.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.1.1
  tag: 4.1.1
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.1.2
  tag: 4.1.2
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.2.0
  tag: 4.2.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.2.1
  tag: 4.2.1
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.3.0
  tag: 4.3.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.3.1
  tag: 4.3.1
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
