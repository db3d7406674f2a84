package cli

import "github.com/spf13/cobra"

// commands are the commands of the root, in no order: help sorts them.
func (a *cli) commands() []*cobra.Command {
	return []*cobra.Command{
		a.upCmd(), a.devCmd(), a.runCmd(), a.learnCmd(), a.statusCmd(), a.serveCmd(), a.workerCmd(),
		a.indexCmd(), a.tableCmd(), a.keepCmd(), a.ruleCmd(), a.planCmd(), a.applyCmd(), a.jobCmd(), a.catalogCmd(), a.backendCmd(), a.settingsCmd(),
		a.verifyCmd(), a.repairCmd(), a.undoCmd(), a.reclaimCmd(),
		a.clusterCmd(), a.snapshotCmd(), a.tokenCmd(),
		a.healthCmd(), a.doctorCmd(), a.scanCmd(), a.configCmd(), a.tlsCmd(), a.versionCmd(), a.completionCmd(),
	}
}
