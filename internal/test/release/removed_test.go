package release

import (
	"regexp"
	"slices"
	"strings"
)

// removedKeys matches the lines of the first release's configuration that an upgrade has to delete.
var removedKeys = regexp.MustCompile(`(?m)^admin:\n(  .*\n)+|^  trusted_network:.*\n`)

// removedFacts match, by command, the JSON that the command line added for programs of the first release. None of it was stored.
var removedFacts = map[string]string{
	"backend":          `(^|\])\.(host|be_port|heartbeat_port) |\.labels is a list`,
	"catalog":          `\.(removed|options is a list)`,
	"cluster status":   `\.(node\.(http_address|leader_admin_address)|(node|members\[\])\.admin_address)`,
	"config show":      `^\[(admin\.\w+|raft\.trusted_network)\]`,
	"doctor":           `^\.(checks|result)`,
	"GET /leader":      `^\.(report|http|raft)_address`,
	"index":            `refresh\.attempt|^\.indexes\[\]\.index_(key|type)|\.(fences|timestamp|logical_type)`,
	"job":              `refresh\.attempt (= 0|is a float64)|\.result\.code (= ""|is a string)|^\.next_page_token|\.next_step`,
	"settings history": `\.old_value = ""`,
	"snapshot inspect": `\.settings\[[^]]*\]\.(value|default)`,
	"snapshot save":    `^\.(id|jobs|node_id|sha256|raft_index|raft_term|cluster_id|incarnation|feature_level|created_at) `,
	"table inspect":    `^\.indexes\[\]\.index_(key|type)|\.(fences|timestamp|logical_type)`,
	"token revoke":     `^\.revoked`,
}

// stillDue returns the facts of a command's recorded answer that today's must have.
func stillDue(command string, facts []string) []string {
	for prefix, pattern := range removedFacts {
		if strings.HasPrefix(command, prefix) {
			facts = slices.DeleteFunc(facts, regexp.MustCompile(pattern).MatchString)
		}
	}
	return facts
}
