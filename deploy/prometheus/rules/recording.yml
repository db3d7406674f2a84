# What dashboards and alerts ask for again and again. Gauges that every master tells from its own
# copy of the state are joined with max; counters, which only a leader moves, are summed as rates.
groups:
  - name: lancemaster-recording
    rules:
      # The window bridges a failover, during which no master reports tables.
      - record: lancemaster:table_trouble:max2m
        expr: max by (job, cluster, catalog, table, reason, condition) (max_over_time(lancemaster_upkeep_table_trouble[2m]))

      - record: lancemaster:catalog_trouble:max2m
        expr: max by (job, cluster, catalog, reason) (max_over_time(lancemaster_upkeep_catalog_trouble[2m]))

      # Workers often share a certificate, so they are one series beside those of the masters.
      - record: lancemaster:certificate_expiry_timestamp_seconds
        expr: |
          lancemaster_tls_certificate_expiry_timestamp_seconds
          or label_replace(min by (job, cluster) (min_over_time(lancemaster_backend_certificate_expiry_timestamp_seconds[2m])), "use", "worker", "", "")

      - record: lancemaster:token_expiry_timestamp_seconds:min2m
        expr: min by (job, cluster, role) (min_over_time(lancemaster_token_expiry_timestamp_seconds[2m]))

      - record: lancemaster:jobs_unresolved:max
        expr: max by (job, cluster, state) (lancemaster_jobs_unresolved)

      - record: lancemaster:oldest_job_age_seconds:max
        expr: max by (job, cluster, state) (lancemaster_oldest_job_age_seconds)

      - record: lancemaster:quota_usage_ratio:max
        expr: max by (job, cluster, scope) (lancemaster_quota_usage_ratio)

      - record: lancemaster:job_outcomes:increase1h
        expr: sum by (job, cluster, state, code) (increase(lancemaster_job_outcomes_total[1h]))

      - record: lancemaster:dispatches:rate5m
        expr: sum by (job, cluster, class) (rate(lancemaster_dispatches_total[5m]))

      - record: lancemaster:submissions:rate5m
        expr: sum by (job, cluster, result) (rate(lancemaster_submissions_total[5m]))

      - record: lancemaster:journal_apply_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, cluster, le) (rate(lancemaster_journal_apply_duration_seconds_bucket{result="applied"}[5m])))

      - record: lancemaster:raft_log_append_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, cluster, instance, le) (rate(lancemaster_raft_log_append_duration_seconds_bucket[5m])))

      - record: lancemaster:report_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (job, cluster, kind, le) (rate(lancemaster_report_duration_seconds_bucket[5m])))

      # How many entries each master has yet to apply of those that any master knows to be committed.
      - record: lancemaster:raft_apply_lag_entries
        expr: |
          clamp_min(
            max by (job, cluster) (lancemaster_raft_commit_index)
            - on (job, cluster) group_right () lancemaster_raft_applied_index,
            0
          )

      - record: lancemaster:data_filesystem_avail:ratio
        expr: lancemaster_data_filesystem_avail_bytes / lancemaster_data_filesystem_size_bytes
