/*
 * How workers commit an index to a Lance table: two jobs of one index name, one after the other. README.md says what is
 * modelled, and how to run it.
 *
 * A commit touches the index name if it makes an index, and each id that it removes. Lance refuses it if something that
 * it touches was touched by a version newer than the one it read. So the model needs no list of versions: each new
 * version ends the open commits that touch the same. This covers any number of versions.
 *
 * Each step is one event. A worker that hangs or dies is one whose next step never comes.
 */

#include "switches.pml"

/* ---- switches */

/* Rules that are taken out. */
hidden byte no_guard_again, /* a repeated commit does not remove the guard */
            no_look_again,  /* a repeated commit is made without a new look */
            old_indexes,    /* a repeated commit removes the indexes that the first one would have removed */
            look_first,     /* an attempt looks whether the job is over, and then opens the table */
            no_seal,        /* the verdict is given after a look, without a seal */
            no_seal_look;   /* the seal is committed without a look, and its success is the verdict */

/* What is asked to be reachable: the run must fail. run.sh says what each number asks. */
hidden byte reach;
#define REACHED(number, holds) assert(!(reach == number && (holds)))

/* The invariants. A run leaves out those that its switches name. */
hidden byte ONE_COMMIT, VERDICT_TRUE, NAME_HELD, ONE_INDEX;
#define INVARIANT(name, holds) assert((holds) || name)

/* ---- the table */

/* What a commit can touch: the name, and ids. */
#define NAME       1
#define GUARD(job) (2 << (job))  /* an id that no index has; each attempt of the job removes it, and so does the seal */
#define THEIRS     8             /* the index that somebody else made */
#define OURS(job)  (16 << (job)) /* the index that the job made */
#define INDEXES    (THEIRS | OURS(0) | OURS(1))

byte indexes = THEIRS; /* the indexes of the name in the newest version */

#define COMMITTED     1 /* an attempt has removed the guard */
#define NOT_COMMITTED 2 /* a seal has */
byte end[2];            /* how each job ended, as the table shows it */

/* ---- the workers */

#define ATTEMPTS 3 /* of each job, at once or in a row */
#define WORKERS  5 /* of each job: the attempts, and two that may seal it */
#define FIRST(job) (WORKERS * (job))
#define SEAL(job)  (FIRST(job) + ATTEMPTS)

byte touches[2 * WORKERS]; /* what the worker's commit touches; 0 if it has to open the table first */
bit  sent[2 * WORKERS];    /* its manifest is on the way to the store */

/* ---- the master */

byte verdict[2]; /* the first job's verdict frees the name for the second job */
#define ADMITTED(job) ((job) == 0 || verdict[0])

/* ---- events */

bit landed[2]; /* an attempt of the job has landed; only the invariants read this */

hidden byte w, what;

/* A new version. The store takes each version once, so every manifest on its way comes too late. If its worker lives,
 * Lance checks for conflicts again and sends the next one. */
inline new_version(touched) {
	what = touched;
	for (w : 0 .. 2 * WORKERS - 1) {
		sent[w] = 0;
		touches[w] = (touches[w] & what -> 0 : touches[w])
	}
	w = 0 /* spin wants a step after the loop */
}

proctype attempt(byte job, me) {
	byte before; /* what its last commit touched, before the conflict */
	bit  looked; /* used with look_first only */
	do
	/* Open the newest version, then look whether the job had ended by then. The past does not change, so this is one
	 * step. After a conflict the worker begins here again. */
	:: d_step { ADMITTED(job) && !touches[me] && (!end[job] || looked || (before && no_look_again)) ->
		touches[me] = NAME | (before && no_guard_again -> 0 : GUARD(job)) |
			(before && old_indexes -> before & INDEXES : indexes);
		before = touches[me]; looked = 0 }
	:: d_step { look_first && ADMITTED(job) && !touches[me] && !end[job] -> looked = 1 }
	/* Lance finds no conflict and sends the manifest. */
	:: d_step { touches[me] && !sent[me] -> sent[me] = 1 }
	/* The manifest arrives, even if its worker is dead. */
	:: d_step { sent[me] ->
		INVARIANT(ONE_COMMIT, !landed[job]);
		INVARIANT(VERDICT_TRUE, verdict[job] != NOT_COMMITTED);
		INVARIANT(NAME_HELD, !verdict[job]);
		REACHED(3, me == FIRST(job) + 1 && sent[FIRST(job)]);
		REACHED(4, sent[SEAL(job)]);
		REACHED(6, landed[0] && job == 1);
		landed[job] = 1;
		end[job] = (touches[me] & GUARD(job) -> COMMITTED : end[job]);
		indexes = (indexes & ~touches[me]) | OURS(job);
		INVARIANT(ONE_INDEX, indexes == OURS(job));
		new_version(touches[me]) }
	od
}

/* Ends a job, wherever its attempts are, and tells the master the verdict. */
proctype settle(byte job, me) {
	do
	:: d_step { ADMITTED(job) && !touches[me] && (!end[job] || no_seal_look) -> touches[me] = GUARD(job) }
	:: d_step { touches[me] && !sent[me] -> sent[me] = 1 }
	:: d_step { sent[me] ->
		REACHED(5, sent[FIRST(job)]);
		end[job] = NOT_COMMITTED;
		new_version(touches[me]) }
	:: d_step { !verdict[job] && (end[job] || (no_seal && touches[me])) ->
		verdict[job] = (end[job] -> end[job] : NOT_COMMITTED);
		INVARIANT(VERDICT_TRUE, landed[job] == (verdict[job] == COMMITTED));
		REACHED(1, verdict[job] == COMMITTED);
		REACHED(2, verdict[job] == NOT_COMMITTED) }
	od
}

/* Other people's commits. */
proctype others() {
	do
	/* An append, or anything else that does not touch the index. */
	:: d_step { new_version(0) }
	/* A drop. */
	:: d_step { indexes -> new_version(indexes); indexes = 0 }
	/* A create, a replace or an optimize. All their indexes share one id: the name tells the commits apart. */
	:: d_step { new_version(NAME | indexes); indexes = THEIRS }
	od
}

c_code {
static const struct choice switches[] = {
	SWITCH(no_guard_again), SWITCH(no_look_again), SWITCH(old_indexes), SWITCH(look_first),
	SWITCH(no_seal), SWITCH(no_seal_look), SWITCH(reach), SWITCH(ONE_COMMIT), SWITCH(VERDICT_TRUE), SWITCH(NAME_HELD),
	SWITCH(ONE_INDEX), {0}
};
}

init {
	atomic {
		c_code { read_switches(switches); };
		run attempt(0, 0); run attempt(0, 1); run attempt(0, 2); run settle(0, 3); run settle(0, 4);
		run attempt(1, 5); run attempt(1, 6); run attempt(1, 7); run settle(1, 8); run settle(1, 9);
		run others()
	}
}
