package estimate

import "cmp"

const (
	mb = 1 << 20
	// usualBudget stands for that of a worker that has not registered yet.
	usualBudget = 8 << 30
	// libraries is the part of a budget that no job plans with.
	libraries = 300 * mb
	// copies is how many times the size of a partition a worker plans with.
	copies = 4
	// vectorBase and scalarBase are what any such build holds. Like the worker, an estimate does not count mapped libraries.
	vectorBase = 160 * mb
	scalarBase = 80 * mb
)

// room returns the bytes that a worker divides among its buffers; the shares below are those of the engine's budget.py.
func (b Build) room() float64 {
	budget := float64(cmp.Or(b.JobMemory, usualBudget))
	return max(budget-libraries, budget/4)
}

// vectorMemory is the peak of the largest stage: training, building a partition, or querying the index.
func vectorMemory(room, column, index, sample, partitions float64) float64 {
	buffers := min(column, room/4, 400*mb)
	training := min(sample, room/4)
	building := 3 * index / partitions
	querying := 1.5 * min(index, room/5, 1024*mb)
	return vectorBase + buffers + max(training, building, querying)
}

// scalarMemory is for a build that would hold so many bytes if it did not spill.
func scalarMemory(room, held float64) float64 { return scalarBase + min(held, room/2) }
