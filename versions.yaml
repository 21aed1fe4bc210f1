# The Kafka versions that observer-patch supports, oldest first. The file is embedded in the binary. versions.lock
# contains the digests of the files that each version is built from.
#
# modes           the controller modes that can be patched; the first is the default
# scala           the Scala versions that upstream publishes jars for; the first is the default
# class-release   the Java version that the class files of the core and metadata modules target
# sources         where the source code is available: maven (sources jars) or git (upstream's tag)
# status          "supported" means that the tests patch and build this version
#
# "libraries" lists the jars in upstream's LICENSE-binary that Maven does not resolve as dependencies. They are pinned
# too, so that 'observer-patch verify' covers a whole tarball.
libraries:
  com.google.protobuf:protobuf-java: [3.23.4, 3.25.5]
  io.netty:netty-buffer: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-codec: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-common: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-handler: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-resolver: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-transport: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-transport-classes-epoll: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-transport-native-epoll: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.netty:netty-transport-native-unix-common: [4.1.100.Final, 4.1.110.Final, 4.1.111.Final, 4.1.115.Final, 4.1.119.Final, 4.1.125.Final]
  io.opentelemetry.proto:opentelemetry-proto: [1.0.0-alpha, 1.3.2-alpha]
  org.apache.commons:commons-lang3: [3.18.0]
  org.apache.logging.log4j:log4j-1.2-api: [2.24.3, 2.25.3, 2.25.4, 2.25.5]
  org.javassist:javassist: [3.29.2-GA]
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
- version: 4.2.2
  tag: 4.2.2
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
- version: 4.3.2
  tag: 4.3.2
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
- version: 4.4.0
  tag: 4.4.0
  modes: [kraft]
  scala: ["2.13"]
  class-release: 17
  sources: [maven, git]
  status: supported
