// Package worker is a backend that builds Lance indexes. It takes dispatches from masters with package endpoint. Each
// runs in a child process: Python with pylance, and the program in the folder engine.
//
//	w, err := worker.New(worker.Config{Python: "/opt/lance/bin/python3", Slots: 4})
//	err = w.Start(ctx) // tests pylance first; ErrNoPylance says what to install
//	...
//	err = w.Stop(ctx) // stops builds, lets commits end, reports, within ctx
//
// A job waits for a slot. A build gets a new process. Short jobs have slots of their own, and reuse the processes of
// earlier ones with the same credentials; an idle worker has none. The request goes to the process's standard input,
// since others can read arguments and the environment. Its files are in a folder that goes with it.
//
// The process asks before it commits. Until then the job can be stopped, and a process that died has changed nothing:
// the report says so. From then on only the table knows. If the process dies then, the outcome is reported
// as unknown, and a dispatch with "settle" finds it out.
//
// What a job deletes or merges is decided here and not in the process; see package plans.
//
// Memory and CPU are limited by cgroup v2. Where this process may not use that, it polls the memory of each job.
//
// When the worker dies, its processes die: Linux kills them, and elsewhere they see their standard input close.
package worker
