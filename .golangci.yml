# golangci-lint, pinned in .ci/tools and run by `make lint`. Everything is off but what is named
# here; beside each exception stands its reason. An exception for one line is written there, as
# //nolint:NAME // reason.
version: "2"

run:
  timeout: 20m
  build-tags: [bench, e2e, faults, programs, real]
  allow-parallel-runners: true # in several checkouts of one machine
  modules-download-mode: readonly

linters:
  default: none
  enable:
    # Wrong programs.
    - asciicheck
    - bidichk
    - bodyclose
    - durationcheck
    - errcheck
    - errorlint
    - exhaustive
    - fatcontext
    - gosec
    - govet
    - ineffassign
    - iotamixing
    - makezero
    - nilerr
    - noctx
    - predeclared
    - recvcheck
    - staticcheck
    - wastedassign
    # Plain programs.
    - copyloopvar
    - errname
    - funlen
    - gocheckcompilerdirectives
    - gocyclo
    - gomoddirectives
    - intrange
    - misspell
    - nolintlint
    - revive
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - usetesting

  settings:
    errcheck:
      check-type-assertions: true
      exclude-functions:
        # A failed write to the terminal or to a hash or buffer has nobody to be told.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (hash.Hash).Write
    errorlint:
      asserts: true
      comparison: true
      errorf: true
    exhaustive:
      # A switch over states or codes names them all, or says in a default what happens to the rest.
      default-signifies-exhaustive: true
      # A field number of a foreign message is no enum, though protowire names some numbers.
      ignore-types: ['^google\.golang\.org/protobuf/encoding/protowire\.Number$']
    funlen:
      lines: 70
      # Lines are what a reader sees; counting statements as well would say the same twice.
      statements: -1
      ignore-comments: true
    gocyclo:
      min-complexity: 20
    gomoddirectives:
      replace-local: false
      retract-allow-no-explanation: false
    gosec:
      excludes:
        # It takes the outcome code PRE_INVOCATION_CREDENTIAL_EXPIRED and its like for secrets.
        - G101
        # errcheck says the same, better.
        - G104
        # The daemon and its command open the files that their operator names.
        - G304
    govet:
      enable-all: true
      disable:
        # Fields are ordered for the reader; no struct here is numerous enough to matter.
        - fieldalignment
        # An inner err is idiomatic; a shadowed one that is then lost is found by ineffassign and
        # staticcheck.
        - shadow
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      enable-all-rules: false
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: datarace
        - name: deep-exit
        - name: dot-imports
        - name: early-return
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments:
            # The constants of an enum are read as a list; each says what it means, not its own name.
            - disableChecksOnConstants
            # A package of several records names each in full: job.JobChange beside CatalogChange.
            - disableStutteringCheck
        - name: identical-branches
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-equal
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
        - name: var-naming
        - name: waitgroup-by-value
    staticcheck:
      checks: ["all"]
    usetesting:
      os-temp-dir: true

  exclusions:
    # Only what its header says is generated, in the form that Go has for it.
    generated: strict
    warn-unused: false
    paths:
      # Written by the Thrift compiler.
      - ^gen-go/
    rules:
      - linters: [gosec]
        # The wire, the journal and the keys carry signed numbers as unsigned ones of the same width
        # and back; their bounds are checked where a value enters. Narrowing is still reported.
        text: "G115: integer overflow conversion u?int(64)? -> u?int(64)?( |$)"
      - path: ^internal/test/doristest/go\.mod$
        # A module beside this one, of this very tree.
        linters: [gomoddirectives]
        text: local replacement
      - linters: [noctx]
        # Binding an address waits for nobody.
        text: net\.Listen
      - linters: [errname]
        # The contract's word for what a transition answers instead of a change.
        text: "`Refusal`"
      - linters: [revive]
        # One line each, beside the interface that says what they mean.
        text: "exported method \\w+\\.Name should have comment"
      - path: _test\.go$
        linters:
          # A table of cases is long and is read from top to bottom.
          - funlen
          - gocyclo
          # A parameter that every present case gives the same value is part of a helper's meaning.
          - unparam
      - path: _test\.go$
        linters: [gosec]
        # Tests run the binaries they built, write files for others to read, draw repeatable
        # random numbers, and convert numbers they chose themselves.
        text: G(115|204|301|302|306|404|702|703)
      - path: _test\.go$
        linters: [revive]
        # Test helpers are not anybody's API.
        text: "^(exported|package-comments|deep-exit)"
      - path: ^cmd/
        linters: [revive]
        # main is where a program may exit.
        text: deep-exit
      - linters: [errcheck]
        # Closing what was only read, or what has failed already, has nothing left to report; where
        # Close can lose data the code checks it.
        source: "defer .*\\.Close\\(\\)"

formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/lancemaster/lancemaster]
  exclusions:
    generated: strict
    paths: [^gen-go/]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
