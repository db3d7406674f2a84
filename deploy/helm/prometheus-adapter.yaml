# Values for the Helm chart of prometheus-adapter, with which it serves the gauge that the workers' autoscaler follows.
# In the adapter's own configuration file, the list goes under externalRules.
rules:
  external:
    - seriesQuery: lancemaster_workers_wanted
      # The autoscaler selects by the label cluster. Not every scrape configuration adds a namespace.
      resources: {namespaced: false}
      name: {as: lancemaster_workers_wanted}
      # Two masters have the series for a moment after a failover. Without a leader none has, and the autoscaler changes nothing.
      metricsQuery: max(<<.Series>>{<<.LabelMatchers>>})
