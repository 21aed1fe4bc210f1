# A fixed matrix for the tests of selection, which must not change when the sentinel adds a release.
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
