package api

// FencingEpochs is the lowest member epoch that can serve as a fencing token. Members of consumer
// groups get such epochs from cluster level 1 on.
//
// From level 1 on, all groups in one partition of GroupsTopic share one counter of epochs. So each
// new owner of a partition has a higher epoch than all owners before, and an external store can
// refuse writes with a lower one.
//
// At level 0 each member has a counter of its own, so epochs of different members cannot be
// compared.
const FencingEpochs = 1 << 32
