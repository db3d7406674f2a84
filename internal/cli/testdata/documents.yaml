---
rules:
  - tables: local/v1names
    never: cleanup
---
# nothing
---
rules:
  - tables: local/casetwins
    never: compact, cleanup
---
