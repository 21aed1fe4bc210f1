version: "2"

run:
  allow-serial-runners: true

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

linters:
  default: standard
  enable: [depguard, errname, errorlint, forbidigo, lll, misspell, nolintlint, revive, unconvert]
  exclusions:
    presets: [std-error-handling]
    # The helpers of samber/lo that a reader has to know. forbidigo refuses all others.
    rules:
      - linters: [forbidigo] # slices
        text: '`lo\.(Map|FlatMap|FilterMap|Filter|Reject|FilterReject|Find|EveryBy|CountBy|SumBy|GroupBy|PartitionBy)\b'
      - linters: [forbidigo] # slices as sets
        text: '`lo\.(Uniq|UniqBy|Union|Intersect|Without|Every|Some)\b'
      - linters: [forbidigo] # maps, and optional values
        text: '`lo\.(KeyBy|Keyify|Keys|Values|HasKey|Assign|PickBy|MapValues|FromPtr)\b'
      - linters: [forbidigo] # only in tests
        path: ^test/|_test\.go$
        text: '`lo\.(Must|Must0|Times|RangeFrom|Sum)\b'
  settings:
    forbidigo:
      forbid:
        - pattern: ^lo\.
          msg: use slices, maps, cmp, an if or a loop
    misspell:
      locale: US
      mode: restricted
    staticcheck:
      checks: [all, -QF*]
    revive:
      rules:
        - name: exported
        - name: package-comments
    # The layers of docs/maintain/architecture.md. Tests may import across them.
    depguard:
      rules:
        base:
          files: ["**/internal/errkind/**", "**/internal/javaconf/**", "**/internal/safefs/**", "**/internal/stall/**", "**/internal/textutil/**", "!$test"]
          list-mode: lax
          deny: &layers
            - {pkg: observer-patch/internal, desc: see docs/maintain/architecture.md}
            - {pkg: observer-patch/test, desc: the product must not link test code}
            - {pkg: observer-patch$, desc: only the commands of observer-patch use the embedded data}
            - {pkg: github.com/spf13, desc: flags belong in internal/cli}
          allow:
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        jvm:
          files: ["**/internal/jvm/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/jvm
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        upstream:
          files: ["**/internal/upstream/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/upstream
            - observer-patch/internal/jvm
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/stall
            - observer-patch/internal/textutil
        patch:
          files: ["**/internal/patch/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/patch
            - observer-patch/internal/upstream/versions
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        pipeline:
          files: ["**/internal/pipeline/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/pipeline
            - observer-patch/internal/jvm
            - observer-patch/internal/upstream
            - observer-patch/internal/patch
            - observer-patch/internal/errkind
            - observer-patch/internal/javaconf
            - observer-patch/internal/safefs
            - observer-patch/internal/stall
            - observer-patch/internal/textutil
        sentinel:
          files: ["**/internal/sentinel/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/sentinel
            - observer-patch/internal/upstream
            - observer-patch/internal/patch
            - observer-patch/internal/pipeline
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        deploy:
          files: ["**/internal/deploy/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/deploy
            - observer-patch/internal/jvm
            - observer-patch/internal/upstream/cache
            - observer-patch/internal/pipeline/bundle
            - observer-patch/internal/pipeline/proof
            - observer-patch/internal/errkind
            - observer-patch/internal/javaconf
            - observer-patch/internal/safefs
            - observer-patch/internal/stall
            - observer-patch/internal/textutil
        recipe:
          files: ["**/internal/recipe/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/deploy
            - observer-patch/internal/pipeline
            - observer-patch/internal/patch
            - observer-patch/internal/upstream
            - observer-patch/internal/jvm
            - observer-patch/internal/errkind
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        cluster:
          files: ["**/internal/cluster/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/cluster
            - observer-patch/internal/errkind
            - observer-patch/internal/javaconf
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        recovery:
          files: ["**/internal/recovery/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/recovery
            - observer-patch/internal/cluster
            - observer-patch/internal/errkind
            - observer-patch/internal/javaconf
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        demo:
          files: ["**/internal/localkafka/**", "**/internal/demo/**", "!$test"]
          list-mode: lax
          deny: *layers
          allow:
            - observer-patch/internal/localkafka
            - observer-patch/internal/jvm
            - observer-patch/internal/upstream
            - observer-patch/internal/cluster
            - observer-patch/internal/errkind
            - observer-patch/internal/javaconf
            - observer-patch/internal/safefs
            - observer-patch/internal/textutil
        cli:
          files: ["**/internal/cli/*.go", "**/internal/cli/exit/**", "!$test"]
          list-mode: lax
          deny: &programs
            - {pkg: observer-patch, desc: "the two programs are separate; see docs/maintain/architecture.md"}
          allow:
            - observer-patch/docs
            - observer-patch/internal/cli/exit
            - observer-patch/internal/errkind
            - observer-patch/internal/textutil
        observerctl:
          files: ["**/internal/cli/observerctl/**", "**/cmd/observerctl/**", "!$test"]
          list-mode: lax
          deny: *programs
          allow:
            - observer-patch/internal/cli$
            - observer-patch/internal/cli/observerctl
            - observer-patch/internal/cluster
            - observer-patch/internal/recovery
            - observer-patch/internal/errkind
            - observer-patch/internal/textutil
        observerctl-without-recovery:
          files: ["**/internal/cli/observerctl/**", "!**/recoverycmd/**", "!$test"]
          list-mode: lax
          deny:
            - {pkg: observer-patch/internal/recovery, desc: the full profile's commands belong in recoverycmd}
        builder:
          files: ["**/internal/cli/builder/**", "**/cmd/observer-patch/**", "!$test"]
          list-mode: lax
          deny:
            - {pkg: observer-patch/internal/cli/observerctl, desc: the two programs are separate}
            - {pkg: observer-patch/test, desc: the product must not link test code}
        builder-without-demo:
          files: ["**/internal/cli/builder/**", "**/cmd/observer-patch/**", "!**/democmd/**", "!$test"]
          list-mode: lax
          deny:
            - {pkg: observer-patch/internal/cluster, desc: only the demo connects to a cluster}
            - {pkg: observer-patch/internal/recovery, desc: the two programs are separate}
